package simulate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// steadyTimeout is how long the older release may take.
const steadyTimeout = 12 * time.Hour

// Steady returns a cluster that has converged to the older release. The error is the reason if it
// doesn't converge.
func (p *Play) Steady(ctx context.Context) (*World, error) {
	w := New()
	p.equip(w, func(*api.Task) bool { return false }) // no task is fresh before the release
	w.Prober = newPlayProber(p, w, meters{})
	for _, n := range p.Nodes {
		if err := w.NodeUp(n); err != nil {
			return nil, err
		}
	}
	specs := []*api.StackSpec{p.Before.Spec, p.After.Spec}
	for _, o := range p.Others {
		specs = append(specs, o.Spec)
	}
	for _, s := range StandIns(specs...) {
		if err := w.comeUp(ctx, Source{Spec: s}, fmt.Sprintf("the stand-in for stack %q", s.Name)); err != nil {
			return nil, err
		}
	}
	for _, o := range p.Others {
		if err := w.comeUp(ctx, o, fmt.Sprintf("stack %q", o.Spec.Name)); err != nil {
			return nil, err
		}
	}
	if err := w.comeUp(ctx, p.Before, "the older release"); err != nil {
		return nil, err
	}
	// The clock advances to Start, less the time that Run gives autoscale before the release (LeadIn). At least a
	// minute passes, because Fate tells old tasks from fresh ones by the time of their creation.
	untilLeadIn := p.Start.Add(-p.leadIn()).Sub(w.Now)
	return w, w.Advance(max(time.Minute, untilLeadIn))
}

// comeUp deploys a stack, called what in errors, and waits until it has converged.
func (w *World) comeUp(ctx context.Context, s Source, what string) error {
	r, err := w.ApplySource(s, "run")
	if err != nil {
		return fmt.Errorf("%s is refused: %w", what, err)
	}
	started := w.Now
	for turn := 0; ; turn++ {
		if err := w.Settle(); err != nil {
			return err
		}
		next := w.nextWake()
		rel := w.State.View().Release(s.Spec.Name, r.Release)
		isStuck := next.IsZero() || next.Sub(started) > steadyTimeout || turn > maxTurns
		switch {
		case rel.GetOutcome() == api.OutcomeSucceeded:
			return nil
		case rel.GetOutcome() != "" || isStuck:
			return fmt.Errorf("%s doesn't come up: %s", what, w.whyUnfinished(rel))
		case ctx.Err() != nil:
			return fmt.Errorf("%s takes too long: %w", what, context.Cause(ctx))
		}
		w.Now = next
	}
}

// whyUnfinished returns what keeps a release from ending.
func (w *World) whyUnfinished(rel *api.Release) string {
	var all []string
	v := w.State.View()
	for _, s := range rel.GetSteps() {
		svc := v.Service(spec.ServiceID(rel.Stack, s.Service))
		if s.State == api.StepDone || svc == nil {
			continue
		}
		current := status.Service(v, svc, w.Now)
		all = append(all, fmt.Sprintf("%s is %s: %s", s.Service, current.State, current.Reason))
	}
	if len(all) == 0 {
		return strings.TrimSpace(rel.GetOutcome() + " " + phrase.Reason(rel))
	}
	return strings.Join(all, "; ")
}
