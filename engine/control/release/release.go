// Package release carries a release out as one unit: its services in the order of their
// dependencies, as many in parallel as these and max_parallel allow. When one fails, no further
// step starts, and the services that were changed are restored in reverse order, so that a release
// is all or nothing.
//
// It decides from the state alone, may be called at any time, and returns nothing at the fixpoint.
// It is pure.
package release

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/volumesnapshot"
)

// Plan returns the next change of the stack's release under way, or nil if there is nothing to do.
// changed names the services that may have changed since the last call. wake is when to call again,
// by the name of a service that is being monitored.
func Plan(
	v state.View, stack string, changed []string, now time.Time,
) (change *api.ReleaseChange, wake map[string]time.Time) {
	st := v.Stack(stack)
	if st == nil || st.Stopped || st.Removed {
		return nil, nil
	}
	r := v.Underway(stack)
	if r == nil {
		return dequeue(v, stack), nil
	}
	p := plan{
		view: v, now: now, release: r, wake: map[string]time.Time{},
		out: &api.ReleaseChange{Stack: stack, Number: r.Number},
		draft: &api.Release{
			Steps: slices.Clone(r.Steps), Phase: api.PhaseForward, Spec: r.Spec, Pace: r.Pace, Origins: r.Origins,
		},
	}
	if r.Phase == api.PhaseRollback {
		p.rollBack()
	} else {
		p.forward(changed)
	}
	if p.out.Outcome != "" && p.out.Outcome != api.OutcomeSucceeded {
		// The operator also learns which volumes have gone back to their snapshots, and which keep their new data.
		p.out.ReasonPhrase = volumesnapshot.Explain(v, r, p.out.ReasonPhrase)
	}
	if len(p.out.Steps) == 0 && p.out.Outcome == "" && p.out.Phase == "" {
		return nil, p.wake
	}
	return p.out, p.wake
}

// dequeue starts the release that was queued behind the one before.
func dequeue(v state.View, stack string) *api.ReleaseChange {
	for _, r := range v.Releases(stack) {
		if r.Outcome == "" && r.Phase == api.PhaseQueued {
			return &api.ReleaseChange{Stack: stack, Number: r.Number, Phase: api.PhaseForward}
		}
	}
	return nil
}

// A release has one step for each service that it changes. On the way forward, a step is pending, then begun, and
// finally done or failed. For example, if web depends on db, the step of web stays pending until the step of db is
// done. Steps that remove a service come last. A failed step is "tolerated" if the service's own update policy has
// on_failure = "continue": the other steps then go on as if it were done, but the release still ends as failed.
//
// stepPending is the state of a step that hasn't begun.
const stepPending = ""

// plan is the working set of one call of Plan.
type plan struct {
	view    state.View
	now     time.Time
	release *api.Release // as it is stored
	// draft has the steps with this call's decisions, so that a step can begin in the same call in which its
	// predecessor is done. Of the other fields, it only has what the order of steps depends on.
	draft *api.Release
	out   *api.ReleaseChange
	wake  map[string]time.Time // by service
}

// forward records which steps have ended, starts those that may start now, and ends the release, or rolls it back.
func (p *plan) forward(changed []string) {
	p.judgeSteps(changed)
	// This only affects a cold start, in which a service that fails gets time to recover (see isFailing).
	p.failHopelessSteps()
	// With "continue", the release waits for its pending steps, so the steps that can never begin have to fail. Under
	// the other policies, no step begins after a failure anyway.
	if state.OnFailure(p.release) == api.OnFailureContinue {
		p.skipDependents()
	}
	for _, s := range state.Startable(p.draft) {
		i := state.StepIndex(p.draft, s.Service)
		p.putStep(i, withState(s, api.StepBegun, nil))
	}
	p.conclude()
}

func (p *plan) end(outcome string, why *api.Phrase) {
	p.out.Outcome = outcome
	p.out.ReasonPhrase = why
}

// isOperatorRollback reports whether the release is an operator's rollback of a service.
func (p *plan) isOperatorRollback(service string) bool { return state.PaceOf(p.release, service) != "" }

// serviceOf returns the service of a step, or nil.
func (p *plan) serviceOf(s *api.ReleaseStep) *api.Service {
	return p.view.Service(spec.ServiceID(p.release.Stack, s.Service))
}

// rolloutOf returns the rollout of a step, or nil if it has none.
func (p *plan) rolloutOf(s *api.ReleaseStep) *api.Rollout {
	ro := p.view.Rollout(p.serviceOf(s).GetRolloutId())
	if ro.GetRelease() != p.release.Number {
		return nil
	}
	return ro
}

// withState returns a copy of a step with a new state.
func withState(s *api.ReleaseStep, state string, why *api.Phrase) *api.ReleaseStep {
	s = proto.CloneOf(s)
	s.State = state
	s.Reason = "" // older engines have stored the reason as text
	s.ReasonPhrase = why
	return s
}

// putStep replaces the step with an index, both in the draft and in the change that Plan returns.
func (p *plan) putStep(i int, s *api.ReleaseStep) {
	p.draft.Steps[i] = s
	p.out.Steps = append(p.out.Steps, s)
}

// takesDataBack reports whether the release is an operator's rollback that also restores snapshots of volumes.
func (p *plan) takesDataBack() bool { return state.TakesDataBack(p.release) }
