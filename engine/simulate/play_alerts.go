package simulate

import (
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/monitor/alert"
	"orch/engine/state"
	"orch/internal/span"
)

// checkAlerts checks the alerts that are due, if Play.Watch is set. It returns the time of the next check, or zero.
func (r *playRun) checkAlerts() (next time.Time, err error) {
	if r.play.Watch == 0 {
		return next, nil
	}
	v := r.world.State.View()
	for _, svc := range v.ServicesOf(r.play.After.Spec.Name) {
		for _, a := range svc.Spec.Alerts {
			due, err := r.checkAlert(v, svc, a)
			if err != nil {
				return next, err
			}
			next = span.Earlier(next, due)
		}
	}
	return next, nil
}

// checkAlert checks an alert if it is due, and returns when it is next.
func (r *playRun) checkAlert(v state.View, svc *api.Service, a *api.AlertSpec) (due time.Time, err error) {
	name := svc.Name + ":" + a.Name
	if r.alerts[name] == nil {
		r.alerts[name] = &alert.Watch{}
	}
	watch := r.alerts[name]
	if r.world.Now.Before(watch.Due) {
		return watch.Due, nil
	}
	probe := func(p rollout.ProbeOf) *api.Sample { return r.prober.nextSample(name, p) }
	sample := alert.Sample(v, svc, a, r.play.Strategy, probe)
	if change := watch.Judge(svc, a, sample, r.world.Now); change != nil {
		_, err = r.world.Propose(&api.Command{Kind: &api.Command_SetAlert{SetAlert: change}})
	}
	return watch.Due, err
}
