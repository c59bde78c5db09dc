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
	"orch/engine/state/phrase"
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
		view: v, now: now, stack: st, release: r, wake: map[string]time.Time{},
		out: &api.ReleaseChange{Stack: stack, Number: r.Number},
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
//
// The field release is the stored row, which never changes: it has the number, the policies, and the steps as they were
// before this call. A parameter named next is a scratch copy whose steps include this call's decisions, so that a step
// can begin in the same call in which its predecessor is done. Only out is returned and stored.
type plan struct {
	view    state.View
	now     time.Time
	stack   *api.Stack
	release *api.Release
	out     *api.ReleaseChange
	wake    map[string]time.Time // by service
}

// forward records which steps have ended, starts those that may start now, and ends the release, or rolls it back. Each
// stage updates next.Steps, and the following stages go by that.
func (p *plan) forward(changed []string) {
	// Besides the steps, next has only what state.Startable and stalled.go read: the phase, the spec, and Pace and
	// Origins, which say whether an operator is rolling back, and which services.
	next := &api.Release{
		Phase: api.PhaseForward, Spec: p.release.Spec, Pace: p.release.Pace, Origins: p.release.Origins,
		Steps: p.judgeSteps(changed),
	}
	// This only affects a stack's first release, in which a service that fails gets time to recover (see isFailing).
	p.failHopelessSteps(next)
	// With "continue", the release waits for its pending steps, so the steps that can never begin have to fail. Under
	// the other policies, no step begins after a failure anyway.
	if state.OnFailure(p.release) == api.OnFailureContinue {
		p.skipDependents(next)
	}
	for _, s := range state.Startable(next) {
		i := state.StepIndex(next, s.Service)
		next.Steps[i] = p.setState(s, api.StepBegun, nil)
	}
	p.conclude(next)
}

// progress sums up the steps of a release. If several steps have failed, the release's reason names only one. Steps are
// sorted by name, with removals last, so "first" and "last" say nothing about time, and only affect that text.
type progress struct {
	hasActive  bool // a step has begun, and isn't blocked by a dependency that fails
	hasPending bool
	failed     *api.ReleaseStep // the first step whose failure isn't tolerated
	tolerated  *api.ReleaseStep // the last step whose failure is
	notes      *api.Phrase      // of the steps that are done
}

func progressOf(r *api.Release) progress {
	var sum progress
	for _, s := range r.Steps {
		switch s.State {
		case api.StepBegun:
			sum.hasActive = sum.hasActive || !isBlocked(r, s)
		case stepPending:
			sum.hasPending = true
		case api.StepFailed:
			if s.Tolerated {
				sum.tolerated = s
			} else if sum.failed == nil {
				sum.failed = s
			}
		default: // it is done
			if note := phrase.ReasonOf(s); note != nil {
				sum.notes = phrase.And(sum.notes, note)
			}
		}
	}
	return sum
}

// conclude ends the release or starts its rollback, if its steps call for that.
func (p *plan) conclude(next *api.Release) {
	steps := progressOf(next)
	switch {
	case steps.failed != nil:
		p.concludeAfterFailure(next, steps)
	case steps.hasActive || steps.hasPending:
		return // the release goes on
	case steps.tolerated != nil:
		p.end(api.OutcomeFailed, p.failure(steps.tolerated))
	default:
		p.end(api.OutcomeSucceeded, steps.notes)
	}
}

// concludeAfterFailure applies the release's on_failure policy.
func (p *plan) concludeAfterFailure(next *api.Release, steps progress) {
	policy := state.OnFailure(p.release)
	switch {
	case p.isUndoneOnFailure():
		p.out.Phase = api.PhaseRollback
		p.out.ReasonPhrase = p.failure(steps.failed)
	case steps.hasActive:
		return // the steps that have begun may finish
	case policy == api.OnFailureContinue && steps.hasPending && !areOnlyRemovalsPending(next):
		// The steps that don't depend on the failed one still get their turn. Removals don't: state.Startable removes
		// no service after a failure that isn't tolerated, so the release would wait for them for ever.
		return
	case policy == api.OnFailurePause && steps.hasPending:
		// The pending steps wait for an operator. If none is pending, there is nothing to pause, and the release fails.
		p.end(api.OutcomePaused, p.failure(steps.failed))
	default:
		p.end(api.OutcomeFailed, p.failure(steps.failed))
	}
}

func (p *plan) end(outcome string, why *api.Phrase) {
	p.out.Outcome = outcome
	p.out.ReasonPhrase = why
}

// failure returns why a step fails its release. A rollback with data gets the ordinary text, as its services stay on
// the earlier version even if that fails.
func (p *plan) failure(s *api.ReleaseStep) *api.Phrase {
	if p.rollsBack(s.Service) && !p.takesDataBack() {
		return phrase.CannotGoBack(s.Service, phrase.ReasonOf(s))
	}
	return phrase.StepFailed(s.Service, phrase.ReasonOf(s))
}

// rollsBack reports whether the release is an operator's rollback of a service.
func (p *plan) rollsBack(service string) bool { return state.PaceOf(p.release, service) != "" }

// rollout returns the rollout of a step, or nil if it has none.
func (p *plan) rollout(s *api.ReleaseStep) *api.Rollout {
	ro := p.view.Rollout(p.view.Service(spec.ServiceID(p.release.Stack, s.Service)).GetRolloutId())
	if ro.GetRelease() != p.release.Number {
		return nil
	}
	return ro
}

func areOnlyRemovalsPending(r *api.Release) bool {
	return !slices.ContainsFunc(r.Steps, func(s *api.ReleaseStep) bool {
		return s.State == stepPending && s.Action != api.ActionRemove
	})
}

// setState adds a copy of a step with a new state to the change, and returns that copy. What the caller then sets in it
// is stored too.
func (p *plan) setState(s *api.ReleaseStep, state string, why *api.Phrase) *api.ReleaseStep {
	s = proto.CloneOf(s)
	s.State = state
	// Older engines have stored the reason as text. The phrase replaces that text.
	s.Reason = ""
	s.ReasonPhrase = why
	p.out.Steps = append(p.out.Steps, s)
	return s
}

// isUndoneOnFailure reports whether the release is rolled back if one of its steps fails.
func (p *plan) isUndoneOnFailure() bool {
	policy := state.OnFailure(p.release)
	if policy == api.OnFailureContinue || policy == api.OnFailurePause {
		return false
	}
	// A first release has nothing to return to. After data has gone back, the newer versions must stay away.
	return p.stack.StableRelease > 0 && !p.takesDataBack()
}

// takesDataBack reports whether the release is an operator's rollback that also restores snapshots of volumes.
func (p *plan) takesDataBack() bool { return state.TakesDataBack(p.release) }
