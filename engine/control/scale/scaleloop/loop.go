// Package scaleloop is the leader's loop for autoscaling. It measures the load, runs the policies and proposes what
// package scale decides. All that it knows is in memory, so it starts over after an election.
package scaleloop

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/control/rollout"
	"orch/engine/control/scale"
	"orch/engine/state"
	"orch/internal/wake"
)

// Loop scales services while it runs. Only the leader may run it. Any goroutine may call its other methods.
type Loop struct {
	Store loop.Store
	// Ask sends a query to a node, given by id.
	Ask func(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	// Probe returns a sample with the value of a probe, or with the reason why it has none.
	Probe func(context.Context, rollout.ProbeOf) *api.Sample
	// Policies runs policies, and SuspectPolicies those that were slow or have failed. Each gets one call at a time.
	Policies, SuspectPolicies rollout.Strategy
	Logger                    *slog.Logger

	lanes     lanes // set by Run, before any background work
	isPolling bool  // only Run's goroutine uses it

	mu       sync.Mutex
	services map[string]*service // by id
	probers  scale.Probers       // the services that stay awake because policies probe them, as of the last round
}

// service is what the loop knows about a service with autoscale whose stack is started.
type service struct {
	created time.Time   // tells it from an earlier service with the same id
	values  probeValues // has its own mutex, as policies use it in the background

	// The mutex of the Loop guards the rest.
	meter        meter
	scaler       scale.Scaler
	load         *api.Load // nil: not measured yet
	isBusy       bool      // its policy runs, or a decision is being committed
	lastRun      policyRun
	decision     scale.Decision
	tunnelSeenAt time.Time // when an operator last had a tunnel to it, or asked for one
}

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	l.lanes = lanes{usual: newLane(l.Policies), suspect: newLane(l.SuspectPolicies)}
	// The same Loop runs again when this engine leads again, and must not remember anything by then.
	defer l.track(nil)
	r.Watch(&api.Service{}, &api.Stack{})
	var next time.Time  // zero: there is nothing to scale
	l.isPolling = false // the previous run may have ended during a poll, whose Post was then dropped
	for {
		// While next is zero, each change of a service or stack starts a round, which looks for something to scale.
		if now := time.Now(); !now.Before(next) {
			next = l.startRound(ctx, r, now)
		}
		if _, ok := r.Wait(ctx, loop.Wait{Until: next}); !ok {
			return nil
		}
	}
}

// startRound polls the nodes in the background, unless the previous poll is still running. It returns the time of the
// next round, or zero if there is nothing to scale.
func (l *Loop) startRound(ctx context.Context, r *loop.Run, now time.Time) (next time.Time) {
	v := l.Store.View()
	all := scaled(v)
	l.track(all)
	if len(all) == 0 {
		return time.Time{}
	}
	if !l.isPolling {
		l.isPolling = true
		r.Go(func() {
			p := l.poll(ctx, v, all, now)
			r.Post(func() {
				l.isPolling = false
				l.observe(ctx, r, p)
			})
		})
	}
	return nextRound(now)
}

// nextRound returns the time of the next round. now must be the present, as wake.Aligned reads the clock. It keeps a
// distance even from a late round, as a rate over a short time is mostly noise.
func nextRound(now time.Time) time.Time {
	pause := wake.Aligned(api.LoadInterval)
	if pause < api.LoadInterval/2 {
		pause += api.LoadInterval
	}
	return now.Add(pause)
}

// isScaled reports whether the loop looks after a service, which may be nil.
func isScaled(v state.View, svc *api.Service) bool {
	return svc.GetSpec().GetAutoscale() != nil && !svc.Removed && !v.Stack(svc.Stack).GetStopped()
}

func scaled(v state.View) []*api.Service {
	return slices.DeleteFunc(v.AutoscaledServices(), func(svc *api.Service) bool { return !isScaled(v, svc) })
}

// track keeps what is known about these services, and forgets all others.
func (l *Loop) track(all []*api.Service) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tracked := make(map[string]*service, len(all))
	for _, svc := range all {
		s := l.lookUp(svc)
		if s == nil {
			s = &service{created: svc.CreatedAt.AsTime()}
		}
		tracked[svc.Id] = s
	}
	l.services = tracked
}

// lookUp returns what is known about a service, or nil. l.mu is held.
func (l *Loop) lookUp(svc *api.Service) *service {
	if s := l.services[svc.Id]; s != nil && s.created.Equal(svc.CreatedAt.AsTime()) {
		return s
	}
	return nil
}

// NoteTunnel counts an operator's request for a tunnel as use of a service. Nodes report the tunnels that stay open.
func (l *Loop) NoteTunnel(service string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.services[service]; s != nil {
		s.tunnelSeenAt = time.Now()
	}
}

// Describe returns how the count of a service with autoscale is decided. If history is set, that includes the load of
// the last hour. The response shares its parts with the loop and the state, so callers must not change them.
func (l *Loop) Describe(svc *api.Service, history bool) *api.GetScalingResponse {
	out := &api.GetScalingResponse{Spec: svc.Spec.Autoscale, Scale: &api.Scale{
		Count: state.Replicas(svc), Pinned: state.IsPinned(svc), Changes: svc.Scale.GetChanges(),
	}}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.lookUp(svc); s != nil && s.load != nil {
		s.describe(out, history)
	}
	return out
}

// describe adds what only the leader knows to a response.
func (s *service) describe(out *api.GetScalingResponse, history bool) {
	out.Now = s.load
	out.Reason = s.lastRun.wish.Reason
	out.Held = s.decision.Held
	// A wish that lasts while the service sleeps is always 0, and not worth showing.
	if s.lastRun.wasAsked() && !s.lastRun.wish.Failed && !s.lastRun.lastsWhileAsleep {
		out.Wish = proto.Int32(s.lastRun.wish.Count)
	}
	if !s.decision.SleepsAt.IsZero() && out.Scale.Count > 0 {
		out.SleepsAt = timestamppb.New(s.decision.SleepsAt)
	}
	if history {
		out.Load = s.scaler.History()
		out.Values = s.values.history(out.Load.Until.AsTime())
	}
}
