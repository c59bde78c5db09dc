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
// api.LoadInterval: serveRequests lets requests arrive until the next tick, and autoscale then lets each scaler decide.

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

func newScalers(p *Play) (all []*serviceScaler) {
	for _, name := range p.autoscaled() {
		id := spec.ServiceID(p.After.Spec.Name, name)
		all = append(all, &serviceScaler{id: id, name: name, queue: queue{capacity: p.Capacity[name]}})
	}
	return all
}

// runLeadIn lets autoscale work until the release starts. Only the traffic is recorded in that time.
func (r *playRun) runLeadIn(ctx context.Context) error {
	r.world.Committed = func(state.View, []state.Delta) error {
		r.meters.note(r.world, r.play.After.Spec.Name, r.world.Now)
		return nil
	}
	for r.world.Now.Before(r.started) {
		if err := r.advance(ctx, span.Earlier(r.started, r.world.nextWake())); err != nil {
			return err
		}
		if err := r.world.Settle(); err != nil {
			return err
		}
	}
	for _, s := range r.scalers { // the lead-in doesn't count in the results
		s.result = newScaled(state.Replicas(r.world.State.View().Service(s.id)))
		s.queue.backlog = 0
	}
	return nil
}

// advance moves the clock of a settled world to a time. It stops earlier if autoscale has committed something, which
// the caller then settles. The many intervals without a change thus need no pass of the leader. A tick at exactly until
// is left to the next call.
func (r *playRun) advance(ctx context.Context, until time.Time) error {
	if len(r.scalers) == 0 {
		r.world.Now = until
		return nil
	}
	for _, s := range r.scalers {
		s.readState(r.world)
	}
	entriesBefore := r.world.Entries
	for r.world.Now.Before(until) {
		if err := r.autoscale(); err != nil {
			return err
		}
		if err := checkTimeout(ctx); err != nil {
			return err
		}
		if r.world.Entries != entriesBefore {
			return nil
		}
		r.serveRequests(span.Earlier(until, r.nextTick))
	}
	return nil
}

// serveRequests lets requests arrive until a time, or until one of their rates changes, and moves the clock there.
func (r *playRun) serveRequests(until time.Time) {
	from, to := r.world.Now.Sub(r.started), until.Sub(r.started)
	for _, s := range r.scalers {
		_, changes := r.play.Load[s.name].at(from)
		to = min(to, changes)
	}
	for _, s := range r.scalers {
		rate, _ := r.play.Load[s.name].at(from)
		queued := s.queue.pass(to-from, rate, int32(len(s.readySince)))
		s.result.spend(to-from, queued)
	}
	r.world.Now = r.started.Add(to)
}

// autoscale commits what the leader decides now: a request wakes a service at any time, and all else waits for a tick.
func (r *playRun) autoscale() error {
	isTick := !r.world.Now.Before(r.nextTick)
	if isTick {
		r.nextTick = r.world.Now.Add(api.LoadInterval)
	}
	// A service has to stay awake while another one's policy probes it, so these are collected before any decision.
	probers := scale.Probers{}
	for _, s := range r.scalers {
		if s.isAutoscaled() {
			probers.Add(r.world.State.View(), s.id, &s.scaler)
		}
	}
	for _, s := range r.scalers {
		if !s.isAutoscaled() {
			continue
		}
		if isTick {
			if err := s.decide(r, probers); err != nil {
				return err
			}
		}
		rate, _ := r.play.Load[s.name].at(r.world.Now.Sub(r.started))
		hasRequests := rate+s.queue.backlog > 0
		if s.situation.Count == 0 && hasRequests {
			if err := r.wakeIfAsleep(s.id); err != nil {
				return err
			}
		}
	}
	return nil
}

// wakeIfAsleep wakes a service for a request.
func (r *playRun) wakeIfAsleep(service string) error {
	v := r.world.State.View()
	if !state.IsAsleep(v.Service(service)) {
		return nil // its policy may have woken it at this very tick
	}
	for _, n := range v.Nodes() {
		if n.Status == api.NodeUp { // any node may receive the request; its name only appears in the reason
			return r.world.commit(scale.Wake(service, phrase.ScaleRequest(n.Name)))
		}
	}
	return nil
}
