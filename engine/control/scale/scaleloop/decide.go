package scaleloop

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/state"
)

// After each poll of the nodes, a service goes through these steps:
//
//  1. observeService gives the load to the service's Scaler.
//  2. startPolicy runs the policy in the background, unless there is none to ask, or its last wish still applies.
//  3. decide has the Scaler judge the wish, and proposes the result in the background.
//
// While step 2 or 3 runs in the background, the service is busy, and later polls only take step 1. The state may change
// between the steps, so finishPolicy looks at it again.

// retryAfter is the pause after a policy that was slow and has failed. One that hangs would keep a CPU busy otherwise.
const retryAfter = 10 * time.Second

// tunnelGrace is how long a sign of a tunnel counts. It bridges the time until the node reports the tunnel, and the
// gaps between the tunnels of one command.
const tunnelGrace = 2 * api.LoadInterval

// policyRun is a run of a service's policy. The zero value stands for a policy that wasn't asked.
type policyRun struct {
	release          uint64 // that the policy is from
	wish             scale.Wish
	wasSlowOrFailed  bool
	retryAt          time.Time // the policy doesn't run again before then
	lastsWhileAsleep bool      // nothing that the wish depends on can change until the service wakes
}

func (run policyRun) wasAsked() bool { return run.release != 0 }

// isReusable reports whether the wish of a run still applies, so that the policy needn't run again.
func (run policyRun) isReusable(sit scale.Situation, now time.Time) bool {
	return now.Before(run.retryAt) || (run.lastsWhileAsleep && sit.IsAsleep())
}

// observe records the load of all services, and starts the decisions that follow from it.
func (l *Loop) observe(ctx context.Context, r *loop.Run, p poll) {
	l.mu.Lock()
	defer l.mu.Unlock()
	v := l.Store.View()
	// A service stays awake while another service's policy probes it, so all probers are collected before any decision.
	l.probers = scale.Probers{}
	for id, s := range l.services {
		l.probers.Add(v, id, &s.scaler)
		if p.hasTunnel[id] {
			s.tunnelSeenAt = time.Now()
		}
	}
	for _, polled := range p.services {
		l.observeService(ctx, r, v, polled, p)
	}
}

// observeService records the load of one service, and starts its decision. polled is the service as it was when the
// poll began. l.mu is held.
func (l *Loop) observeService(ctx context.Context, r *loop.Run, v state.View, polled *api.Service, p poll) {
	s := l.lookUp(polled)
	svc := v.Service(polled.Id)
	if s == nil || !isScaled(v, svc) {
		return
	}
	var reading scale.Reading
	if state.Replicas(polled) > 0 {
		hadBaseline := s.meter.hasBaseline()
		reading = s.meter.read(p.counters(v, polled))
		reading.SilentNode = p.silentNode
		if !hadBaseline {
			return // a rate needs two polls
		}
	} else { // the nodes weren't asked about it
		s.meter.noteNoTasks(state.IsAsleep(polled), p.at)
		if state.Replicas(svc) > 0 {
			return // it got tasks during the poll, so its load is unknown
		}
	}
	sit := l.situationOf(v, svc, p.at)
	s.scaler.Observe(sit, reading, p.at)
	s.load = s.scaler.Load(sit, s.lastRun.wish)
	if s.lastRun.release != svc.Release || !sit.AsksPolicy() {
		s.lastRun = policyRun{} // that wish is from a policy which no longer applies
	}
	if s.isBusy {
		return // the previous round's policy or decision hasn't finished
	}
	if sit.AsksPolicy() && !s.lastRun.isReusable(sit, p.at) {
		l.startPolicy(ctx, r, s, v, svc, sit)
	} else {
		l.decide(ctx, r, s, sit)
	}
}

// situationOf returns the situation of a service that the loop knows. l.mu is held.
func (l *Loop) situationOf(v state.View, svc *api.Service, now time.Time) scale.Situation {
	sit := scale.SituationOf(v, svc, now)
	sit.ProbedBy = l.probers[svc.Id]
	sit.HasTunnel = now.Sub(l.lookUp(svc).tunnelSeenAt) < tunnelGrace
	return sit
}

// startPolicy runs the policy of a service in the background, and then decides. l.mu is held.
func (l *Loop) startPolicy(
	ctx context.Context, r *loop.Run, s *service, v state.View, svc *api.Service, asked scale.Situation,
) {
	s.isBusy = true
	input := s.scaler.Input(asked)
	calls := &policyCalls{ctx: ctx, lanes: l.lanes, wasSuspect: s.lastRun.wasSlowOrFailed}
	cachedProbe := func(p *api.Probe) *api.Sample {
		return s.values.sample(p, input.Load.Until.AsTime(), func() *api.Sample {
			return l.Probe(ctx, rollout.ProbeOf{Probe: p, Service: svc.Id, Tasks: scale.ServingTasks(v, svc.Id)})
		})
	}
	r.Go(func() {
		wish := scale.Ask(scale.PolicyOf(v, svc), asked, input, calls, cachedProbe)
		run := policyRun{release: svc.Release, wish: wish, wasSlowOrFailed: calls.wasSlow || calls.hasFailed}
		run.lastsWhileAsleep = asked.IsAsleep() && !wish.ReadsProbeOrClock && !wish.Failed
		if calls.wasSlow && calls.hasFailed {
			run.retryAt = time.Now().Add(retryAfter)
		}
		r.Post(func() { l.finishPolicy(ctx, r, s, asked, run) })
	})
}

// finishPolicy decides with the wish of a policy, unless the service has changed while that ran.
func (l *Loop) finishPolicy(ctx context.Context, r *loop.Run, s *service, asked scale.Situation, run policyRun) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.isBusy = false
	// If a release has come meanwhile, the next observeService drops this wish. It is still used once below, provided
	// that the count and the settings of autoscale are the same.
	s.lastRun = run
	v := l.Store.View()
	svc := v.Service(asked.Service)
	// The service may have been stopped or removed meanwhile, or even created again with the same id.
	if !isScaled(v, svc) || l.lookUp(svc) != s {
		return
	}
	// A wish for another count or other settings is outdated, so the decision is left to the next round.
	if sit := l.situationOf(v, svc, time.Now()); sit.Count == asked.Count && proto.Equal(sit.Spec, asked.Spec) {
		l.decide(ctx, r, s, sit)
	}
}

// decide commits what follows from the last wish, in the background. l.mu is held.
func (l *Loop) decide(ctx context.Context, r *loop.Run, s *service, sit scale.Situation) {
	d := s.scaler.Decide(sit, s.lastRun.wish, time.Now())
	s.decision = d
	s.load = s.scaler.Load(sit, s.lastRun.wish) // a new wish has new values of probes
	if d.Scale == nil && d.Alert == nil {
		return
	}
	s.isBusy = true
	r.Go(func() {
		if d.Scale != nil {
			l.propose(ctx, sit.Service, &api.Command{Kind: &api.Command_SetScale{SetScale: d.Scale}})
		}
		if d.Alert != nil {
			l.propose(ctx, sit.Service, &api.Command{Kind: &api.Command_SetAlert{SetAlert: d.Alert}})
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		s.isBusy = false
	})
}

func (l *Loop) propose(ctx context.Context, service string, c *api.Command) {
	c.Time = timestamppb.Now()
	if _, err := l.Store.Propose(ctx, c); err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot store a decision of autoscaling; it is repeated", "service", service, "error", err)
	}
}
