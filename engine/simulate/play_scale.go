package simulate

import (
	"context"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/scale"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// Without autoscale, a Play's clock jumps from one event to the next. With it, the time in between passes in ticks of
// api.LoadInterval: flow lets requests arrive until the next tick, and autoscale then lets each scaler decide.

// LeadIn is how long autoscale works on the older release of a Play, so that its counts fit the load at the start.
const LeadIn = 30 * time.Minute

// autoscaled returns the names of the services that have autoscale in one of the releases. A Play without Watch runs no
// autoscale, so it has none.
func (p *Play) autoscaled() (names []string) {
	for _, svc := range slices.Concat(p.Before.Spec.Services, p.After.Spec.Services) {
		if p.Watch > 0 && svc.Autoscale != nil && !slices.Contains(names, svc.Name) {
			names = append(names, svc.Name)
		}
	}
	return names
}

func (p *Play) leadIn() time.Duration {
	if len(p.autoscaled()) == 0 {
		return 0
	}
	return LeadIn
}

// scaleOlder lets autoscale work until the release starts.
func (r *run) scaleOlder(ctx context.Context) error {
	for _, name := range r.autoscaled() {
		r.loaded = append(r.loaded, &loaded{
			id: spec.ServiceID(r.After.Spec.Name, name), name: name, queue: queue{capacity: r.Capacity[name]},
		})
	}
	r.tick = r.Now.Add(api.LoadInterval)
	for r.Now.Before(r.started) {
		if err := r.advance(ctx, span.Earlier(r.started, r.nextWake())); err != nil {
			return err
		}
		if err := r.Settle(); err != nil {
			return err
		}
	}
	for _, l := range r.loaded { // the lead-in doesn't count in the results
		l.out = newScaled(state.Replicas(r.State.View().Service(l.id)))
		l.queue.backlog = 0
	}
	return nil
}

// advance moves the clock of a settled world to a time. It stops earlier if autoscale has committed something, which
// the caller then settles. The many intervals without a change thus need no pass of the leader. A tick at exactly until
// is left to the next call.
func (r *run) advance(ctx context.Context, until time.Time) error {
	if len(r.loaded) == 0 {
		r.Now = until
		return nil
	}
	for _, l := range r.loaded {
		l.refresh(r)
	}
	entriesBefore := r.Entries
	for r.Now.Before(until) {
		if err := r.autoscale(); err != nil {
			return err
		}
		if err := tooLong(ctx); err != nil {
			return err
		}
		if r.Entries != entriesBefore {
			return nil
		}
		r.flow(span.Earlier(until, r.tick))
	}
	return nil
}

// flow lets requests arrive until a time, or until one of their rates changes, and moves the clock there.
func (r *run) flow(until time.Time) {
	from, to := r.Now.Sub(r.started), until.Sub(r.started)
	for _, l := range r.loaded {
		_, changes := r.Load[l.name].at(from)
		to = min(to, changes)
	}
	for _, l := range r.loaded {
		rate, _ := r.Load[l.name].at(from)
		queued := l.queue.pass(to-from, rate, int32(len(l.serving)))
		l.out.spend(to-from, queued)
	}
	r.Now = r.started.Add(to)
}

// autoscale commits what the leader decides now: a request wakes a service at any time, and all else waits for a tick.
func (r *run) autoscale() error {
	isTick := !r.Now.Before(r.tick)
	if isTick {
		r.tick = r.Now.Add(api.LoadInterval)
	}
	// A service has to stay awake while another one's policy probes it, so these are collected before any decision.
	probers := scale.Probers{}
	for _, l := range r.loaded {
		if l.isAutoscaled() {
			probers.Add(r.State.View(), l.id, &l.scaler)
		}
	}
	for _, l := range r.loaded {
		if !l.isAutoscaled() {
			continue
		}
		if isTick {
			if err := l.decide(r, probers); err != nil {
				return err
			}
		}
		rate, _ := r.Load[l.name].at(r.Now.Sub(r.started))
		hasRequests := rate+l.queue.backlog > 0
		if l.situation.Count == 0 && hasRequests { // the count is from before decide, so wakeUp checks it again
			if err := r.wakeUp(l.id); err != nil {
				return err
			}
		}
	}
	return nil
}

// wakeUp wakes a service, as the first node that is up would.
// Any node may receive the request; its name only appears in the reason.
func (r *run) wakeUp(service string) error {
	v := r.State.View()
	for _, n := range v.Nodes() {
		if n.Status == api.NodeUp && state.IsAsleep(v.Service(service)) {
			return r.commit(scale.Wake(service, phrase.ScaleRequest(n.Name)))
		}
	}
	return nil
}

// failOver lets the time pass in which there is no leader. Requests keep arriving. The scalers are reset,
// because their measurements were only in the old leader's memory.
func (r *run) failOver() {
	for _, l := range r.loaded {
		l.refresh(r)
	}
	for end := r.Now.Add(failover); r.Now.Before(end); {
		r.flow(end)
	}
	for _, l := range r.loaded {
		l.scaler = scale.Scaler{}
	}
}
