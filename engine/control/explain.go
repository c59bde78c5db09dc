package control

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Explain returns for each node whether a task that waits for one could run there, and if not, why.
func Explain(v state.View, t *api.Task, now time.Time) []*api.NodeFit {
	svc := v.Service(t.ServiceId)
	if svc == nil {
		return nil
	}
	// The request is built as in a pass, but nothing is proposed. state.Everywhere assumes that all nodes have applied
	// the endpoint table.
	p := planner{view: v, now: now}
	r := p.request(planned{svc, reconcile.Service(v, svc, state.Everywhere, now, nil)}, t)
	fits := schedule.Explain(v, r)
	// A pass wouldn't even ask the scheduler about such a task, so no node may be shown as fitting.
	if why := p.awaitsData(r); why != nil {
		for _, fit := range fits {
			if len(fit.Reasons) == 0 {
				fit.Reasons = []string{"lacks its data: " + phrase.Text(why)}
			}
		}
	}
	return fits
}
