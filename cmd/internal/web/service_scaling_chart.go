package web

import (
	"slices"
	"time"

	"orch/cmd/internal/load"
	"orch/cmd/internal/web/chart"
	"orch/engine/api"
)

// scalingChart returns the chart of a service's count and its load: the requests or, without any, the value of the
// policy's first probe, or else the CPU. r may be nil.
func scalingChart(r *api.GetScalingResponse) chart.Spec {
	s, h := chart.Spec{Title: "Load and tasks", Unit: chart.PerSecond}, load.Scaling(r.GetLoad())
	if len(h.Count) == 0 {
		return s
	}
	s.To = r.Load.Until.AsTime().Local()
	s.From = s.To.Add(-min(max(s.To.Sub(h.Count[0].At), 5*time.Minute), time.Hour))
	s.Count = chart.Series{Name: "tasks (right axis)", Class: "task-count", Samples: h.Count, IsStepped: true}
	unit, series := loadSeries(r, h.Requests, h.CPUs, s.From, s.To)
	s.Unit = unit
	s.Series = []chart.Series{series}
	return s
}

// loadSeries chooses the measure of the load that a scaling chart shows.
func loadSeries(
	r *api.GetScalingResponse, requests, cpus []load.Sample, from, to time.Time,
) (chart.Unit, chart.Series) {
	isPositive := func(p load.Sample) bool { return p.Value > 0 }
	hasRequests := slices.ContainsFunc(requests, isPositive)
	if !hasRequests && len(r.Values) > 0 {
		values := load.ProbeValues(r.Values[0], from, to)
		return chart.Number, chart.Series{Name: r.Values[0].Key, Samples: values, IsStepped: true}
	}
	if !hasRequests && slices.ContainsFunc(cpus, isPositive) {
		return chart.CPUs, chart.Series{Name: "CPU of all tasks", Samples: cpus}
	}
	return chart.PerSecond, chart.Series{Name: "requests", Samples: requests}
}
