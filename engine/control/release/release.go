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

// stepPending is the state of a step that hasn't begun.
const stepPending = ""

// plan is the working set of one call of Plan. Its methods that take a release named next work on a copy of the release
// whose steps include the changes in out.
type plan struct {
	view    state.View
	now     time.Time
	stack   *api.Stack
	release *api.Release
	out     *api.ReleaseChange
	wake    map[string]time.Time // by service
}

// forward records which steps have ended, starts those that may start now, and ends the release, or
// rolls it back.
func (p *plan) forward(changed []string) {
	next := &api.Release{
		Phase: api.PhaseForward, Spec: p.release.Spec, Pace: p.release.Pace, Origins: p.release.Origins,
		Steps: p.judgeSteps(changed),
	}
	p.giveUp(next)
	if state.OnFailure(p.release) == api.OnFailureContinue {
		p.skipDependents(next)
	}
	for _, s := range state.Startable(next) {
		i := state.StepIndex(next, s.Service)
		next.Steps[i] = p.setState(s, api.StepBegun, nil)
	}
	p.conclude(next)
}

// progress sums up the steps of a release.
type progress struct {
	hasActive  bool // a step has begun, and isn't blocked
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
		return // the other steps still get their turn
	case policy == api.OnFailurePause && steps.hasPending:
		p.end(api.OutcomePaused, p.failure(steps.failed))
	default:
		p.end(api.OutcomeFailed, p.failure(steps.failed))
	}
}

func (p *plan) end(outcome string, why *api.Phrase) {
	p.out.Outcome = outcome
	p.out.ReasonPhrase = why
}

// failure returns why a step fails its release.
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

// setState adds a copy of a step with a new state to the change, and returns that copy.
func (p *plan) setState(s *api.ReleaseStep, state string, why *api.Phrase) *api.ReleaseStep {
	s = proto.CloneOf(s)
	s.State = state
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

func (p *plan) takesDataBack() bool { return state.TakesDataBack(p.release) }
