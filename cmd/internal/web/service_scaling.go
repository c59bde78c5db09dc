package web

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/web/chart"
	"orch/cmd/internal/web/tree"
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// serviceScaling is the part of a service's page that shows its autoscale. The zero value has nothing cached.
type serviceScaling struct {
	now, history recent[api.GetScalingResponse]
}

// elements returns the chart, the state and the decisions, or nothing for a service without autoscale.
func (s *serviceScaling) elements(
	ctx context.Context, c clients.Cluster, id string, svc *api.ServiceStatus,
) []*tree.Element {
	if svc.Autoscale == nil {
		return nil
	}
	get := func(history bool) clients.Bound[api.GetScalingResponse] {
		return clients.Bind(c.GetScaling, &api.GetScalingRequest{Service: id, History: history})
	}
	s.now.refresh(ctx, fmt.Sprint(serviceBadge(nil, svc), svc.Want, svc.Pinned), api.LoadInterval, get(false))
	if s.now.err != nil {
		return []*tree.Element{failedPart("autoscaling", s.now.err)}
	}
	r, life := s.now.response, historyEvery
	if counts := s.history.response.GetLoad().GetCount(); len(counts) == 0 || counts[len(counts)-1] != svc.Want {
		life = api.LoadInterval // the leader records a new count with its next measurement
	}
	s.history.refresh(ctx, id, life, get(true))
	plot := cmp.Or(failedPart("load", s.history.err), chartOf("scaling:chart", scalingChart(s.history.response)))
	return []*tree.Element{
		group("scaling", "service-scaling", plot, card{Title: "Autoscaling", Class: "padded"}.element("scaling:state",
			element("scaling:facts", "service-facts", scalingFacts(r, render.IsAsleep(svc))))),
		foldedTable("decisions", "Scaling decisions", decisionRows(r.Scale.GetChanges()),
			"Time", "Tasks", "Cause", "Load"),
	}
}

func scalingFacts(r *api.GetScalingResponse, isAsleep bool) []fact {
	changes := r.Scale.GetChanges()
	var count, wish, sleep cell
	switch {
	case r.Scale.GetPinned():
		count = cell{
			Text: "Pinned at " + cli.Counted(int(r.Scale.Count), "task"),
			Note: "The service neither scales nor sleeps until you resume autoscaling.",
		}
	case isAsleep && len(changes) > 0:
		last := changes[len(changes)-1]
		sleep = cell{Text: "Asleep since " + render.ClockTime(last.At), Note: phrase.Reason(last)}
	case r.SleepsAt != nil:
		sleep.Text = "At " + render.ClockTime(r.SleepsAt) + ", if it stays unused"
	}
	if r.Wish != nil {
		wish = cell{Text: cli.Counted(int(*r.Wish), "task"), Note: r.Reason}
	} else if r.Reason != "" {
		wish = cell{State: badge{"policy failed", warn}, Note: r.Reason}
	}
	policy := cell{Text: render.Policy(r.Spec), IsCode: true}
	if policy.Text == "" {
		policy = cell{Text: "None: the service only sleeps and wakes"}
	}
	all := []fact{{"Bounds", cell{Text: render.Bounds(r.Spec)}}, {"Count", count}, {"Policy", policy}}
	if !isAsleep || r.Wish != nil { // only some policies are run without tasks
		now := loadCell(r.Now)
		now.Text = cmp.Or(now.Text, "Not measured yet")
		all = append(all, fact{"Load", now})
	}
	all = append(all, fact{"Policy wants", wish})
	if !r.Scale.GetPinned() {
		all = append(all, fact{"Held because", cell{Text: r.Held}})
	}
	return append(all, fact{"Sleep", sleep})
}

// loadCell returns the inputs of a policy. l may be nil.
func loadCell(l *api.Load) cell {
	if l == nil {
		return cell{}
	}
	values := mapped(slices.Sorted(maps.Keys(l.Values)), func(key string) string {
		return key + " = " + chart.Number.Format(l.Values[key])
	})
	return cell{Note: strings.Join(values, ", "), Text: fmt.Sprintf(
		"%s requests/s over 6 seconds, %.0f in flight, %.0f queued, %s total CPU over a minute, %s ready",
		chart.Number.Format(l.Requests), l.InFlight, l.Queue, chart.CPUs.Format(l.Cpus),
		cli.Counted(int(l.Ready), "task"))}
}

// decisionRows returns the changes of a count, newest first.
func decisionRows(changes []*api.ScaleChange) (all []row) {
	causes := map[string]string{
		api.ScaleSleep: "Went to sleep", api.ScaleWake: "Woke up", api.ScalePin: "Pinned",
		api.ScaleAuto: "Autoscaling resumed",
	}
	for _, c := range slices.Backward(changes) {
		cause := cmp.Or(causes[c.Kind], capitalized(c.Kind))
		if c.Kind == api.ScalePolicy {
			cause = "Policy wanted " + cli.Counted(int(c.Wish), "task")
		}
		all = append(all, row{fmt.Sprintf("%d:%s:%d", c.At.AsTime().UnixNano(), c.Kind, c.To), []cell{
			{Text: render.ClockTime(c.At)}, {Text: fmt.Sprintf("%d → %d", c.From, c.To)},
			{Text: cause, Note: phrase.Reason(c)}, loadCell(c.Load),
		}})
	}
	return all
}
