package simulate

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/monitor/alert"
	"orch/engine/monitor/event"
	"orch/engine/monitor/webhook"
	"orch/engine/state"
	"orch/internal/span"
)

// checkAlerts checks the alerts that are due, if Play.Watch is set. It returns next, or the time of the next check
// if that is earlier.
func (r *run) checkAlerts(next time.Time) (time.Time, error) {
	if r.Watch == 0 {
		return next, nil
	}
	if r.watches == nil {
		r.watches = map[string]*alert.Watch{}
	}
	v := r.State.View()
	for _, svc := range v.ServicesOf(r.After.Spec.Name) {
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
func (r *run) checkAlert(v state.View, svc *api.Service, a *api.AlertSpec) (due time.Time, err error) {
	name := svc.Name + ":" + a.Name
	if r.watches[name] == nil {
		r.watches[name] = &alert.Watch{}
	}
	watch := r.watches[name]
	if r.Now.Before(watch.Due) {
		return watch.Due, nil
	}
	// Play.equip has set the prober. Its method Probe would repeat an answer, but each check needs the next one.
	probe := func(p rollout.ProbeOf) *api.Sample { return r.Prober.(*playProber).sample(name, p) }
	sample := alert.Sample(v, svc, a, r.Play.Strategy, probe)
	if change := watch.Judge(svc, a, sample, r.Now); change != nil {
		_, err = r.Propose(&api.Command{Kind: &api.Command_SetAlert{SetAlert: change}})
	}
	return watch.Due, err
}

// Notification is an event that a webhook of the playbook would get.
type Notification struct {
	To, Type, Text string
	At             time.Duration // since the release began
}

// notify records the notifications that a change causes.
func (p *Played) notify(v state.View, d state.Delta) {
	for _, h := range v.Webhooks() {
		for _, e := range event.Describe(d) {
			e.Time = timestamppb.New(p.last)
			if webhook.Wants(h, e) {
				p.Notifications = append(p.Notifications,
					Notification{rollout.Short(h.Name), e.Type, webhook.Fill(h.Template, "", e), p.last.Sub(p.started)})
			}
		}
	}
}
