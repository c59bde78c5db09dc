package web

import (
	"slices"
	"strconv"
	"time"

	"orch/cmd/internal/load"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
)

// rolloutCharts returns the charts of both versions until now, with the steps marked, or nil if they had no traffic
// around the rollout.
func rolloutCharts(
	r *api.Rollout, steps []rolloutStep, byVersion map[string]load.TrafficHistory, now time.Time,
) *tree.Element {
	var s chart.Spec
	for _, step := range steps {
		if !step.begun.IsZero() {
			s.Marks = append(s.Marks, chart.Mark{At: step.begun, Label: strconv.Itoa(step.Number), Title: step.Text})
		}
		// now is the time of the cached usage, so the mark of a newer step would be outside the chart.
		if step.begun.After(now) {
			now = step.begun
		}
	}
	s.From, s.To = rolloutSpan(r, now)
	old, new := byVersion[r.FromVersion], byVersion[r.ToVersion]
	if r.FromVersion == r.ToVersion {
		old = load.TrafficHistory{} // both lines would show the same traffic
	}
	isVisibleTraffic := func(p load.Sample) bool { return p.Value > 0 && !p.At.Before(s.From) && !p.At.After(s.To) }
	if !slices.ContainsFunc(slices.Concat(old.Requests, new.Requests), isVisibleTraffic) {
		return nil
	}
	draw := func(id, title string, unit chart.Unit, old, new []load.Sample) *tree.Element {
		s.Title, s.Unit = title, unit
		s.Series = []chart.Series{
			{Name: termsOf(r).Old, Class: "old", Samples: old}, {Name: termsOf(r).New, Class: "new", Samples: new},
		}
		return chartOf(id, s)
	}
	return group("charts", "cards",
		draw("requests", "Requests", chart.PerSecond, old.Requests, new.Requests),
		draw("errors", "Errors", chart.Percent, old.Errors, new.Errors),
		draw("latency", "Latency (p99)", chart.Seconds, old.P99, new.P99))
}

// rolloutSpan returns the time that a rollout's charts cover: the rollout with a margin, and an hour at most.
func rolloutSpan(r *api.Rollout, now time.Time) (from, to time.Time) {
	const marginAfter = 5 * time.Minute
	from, to = r.CreatedAt.AsTime(), now
	hasEnded := r.EndedAt != nil && !isRolloutOpen(r)
	if end := r.EndedAt.AsTime().Add(marginAfter); hasEnded && end.Before(now) {
		to = end
	}
	marginBefore := max(time.Minute, to.Sub(from)/5) // shows the traffic of the old version alone
	from = from.Add(-marginBefore)
	if to.Sub(from) > time.Hour {
		from = to.Add(-time.Hour)
	}
	return from.Local(), to.Local()
}
