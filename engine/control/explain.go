package control

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Explain returns for each node whether a task that waits for one could run there, and if not, why.
func Explain(v state.View, t *api.Task, now time.Time) []*api.NodeFit {
	svc := v.Service(t.ServiceId)
	if svc == nil {
		return nil
	}
	p := planner{view: v, now: now}
	r, home := p.requestOutsidePass(svc, t)
	fits := schedule.Explain(v, r)
	// A pass wouldn't even ask the scheduler about such a task, so no node may be shown as fitting.
	if why := whyAwaitData(home); why != nil {
		for _, fit := range fits {
			if len(fit.Reasons) == 0 {
				fit.Reasons = []string{"lacks its data: " + phrase.Text(why)}
			}
		}
	}
	return fits
}

// requestOutsidePass returns the request that a pass would make for a task, once all nodes have applied the endpoint
// table. That takes the service's plan, for example for the node of the task's anchor.
func (p *planner) requestOutsidePass(svc *api.Service, t *api.Task) (schedule.Request, *place.Home) {
	plan := reconcile.Service(p.view, svc, state.Everywhere, p.now, nil)
	return p.request(servicePlan{svc, plan}, t)
}
