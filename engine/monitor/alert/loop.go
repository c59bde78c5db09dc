package alert

import (
	"context"
	"log/slog"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/internal/wake"
)

// Loop runs the probes of alerts. Only the leader may run it. After a change of the leader, a probe has
// to be bad for its whole time again.
type Loop struct {
	Store    loop.Store
	Ask      func(context.Context, rollout.ProbeOf) *api.Sample
	Strategy rollout.Strategy // runs the functions of alerts
	Logger   *slog.Logger
}

const (
	// pollEvery is how often the loop looks which probes are due.
	pollEvery = time.Second
	// maxInFlight is the maximum number of probes that run at the same time.
	maxInFlight = 32
)

// watch is a Watch with what the loop needs to take its samples.
type watch struct {
	Watch
	service    string // id
	spec       *api.AlertSpec
	isSampling bool
}

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	inFlight := 0
	var watches map[alertKey]*watch
	for {
		v := l.Store.View()
		services := v.AlertingServices() // with alerts that are declared, or still raised
		watches = declaredWatches(v, services, watches)
		l.endUnwatched(ctx, v, services, watches)
		for _, w := range watches {
			if w.isSampling || time.Now().Before(w.Due) || inFlight == maxInFlight {
				continue
			}
			w.isSampling = true
			inFlight++
			r.Go(func() {
				result := l.sample(ctx, w)
				r.Post(func() { // this runs on the loop's goroutine
					inFlight--
					l.recordSample(ctx, w, result)
				})
			})
		}
		if !r.Sleep(ctx, wake.Aligned(pollEvery)) {
			return nil
		}
	}
}

// alertKey identifies an alert by the id of its service and its name.
type alertKey struct{ service, name string }

func isRunning(v state.View, svc *api.Service) bool {
	return !svc.Removed && !v.Stack(svc.Stack).GetStopped()
}

// declaredWatches returns a watch for each alert of a running service. An unchanged alert keeps its previous one.
func declaredWatches(v state.View, services []*api.Service, previous map[alertKey]*watch) map[alertKey]*watch {
	watches := map[alertKey]*watch{}
	for _, svc := range services {
		if !isRunning(v, svc) {
			continue
		}
		for _, spec := range svc.Spec.GetAlerts() {
			key := alertKey{svc.Id, spec.Name}
			w := previous[key]
			if w == nil || !proto.Equal(w.spec, spec) {
				w = &watch{service: svc.Id, spec: spec}
			}
			watches[key] = w
		}
	}
	return watches
}

// endUnwatched ends the raised alerts that have no watch, as no sample would ever end them.
func (l *Loop) endUnwatched(ctx context.Context, v state.View, services []*api.Service, watches map[alertKey]*watch) {
	for _, svc := range services {
		for _, raised := range svc.Alerts {
			if watches[alertKey{svc.Id, raised.Name}] != nil {
				continue
			}
			if raised.Name == api.PolicyAlert && isRunning(v, svc) && svc.Spec.GetAutoscale() != nil {
				continue // it is about the scaling policy, and package scale ends it
			}
			end := &api.Alert{Name: raised.Name, Reason: "it is not declared any more, or its service is stopped"}
			l.propose(ctx, &api.SetAlert{ServiceId: svc.Id, Alert: end, Ended: true})
		}
	}
}

// sample runs on a goroutine of its own, so it only reads those fields of w that never change.
func (l *Loop) sample(ctx context.Context, w *watch) *api.Sample {
	v := l.Store.View()
	svc := v.Service(w.service)
	if svc == nil {
		return nil
	}
	return Sample(v, svc, w.spec, l.Strategy, func(p rollout.ProbeOf) *api.Sample { return l.Ask(ctx, p) })
}

func (l *Loop) recordSample(ctx context.Context, w *watch, result *api.Sample) {
	w.isSampling = false
	if change := w.Judge(l.Store.View().Service(w.service), w.spec, result, time.Now()); change != nil {
		l.propose(ctx, change)
	}
}

// propose stores a change. If that fails, the state stays as it is, so the next sample or round proposes it again.
func (l *Loop) propose(ctx context.Context, m *api.SetAlert) {
	c := &api.Command{Time: timestamppb.Now(), Kind: &api.Command_SetAlert{SetAlert: m}}
	if _, err := l.Store.Propose(ctx, c); err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot store an alert; it is repeated",
			"service", m.ServiceId, "alert", m.Alert.Name, "error", err)
	}
}
