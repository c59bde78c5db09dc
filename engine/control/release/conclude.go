package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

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
			sum.hasActive = sum.hasActive || !awaitsStalledDependency(r, s)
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
func (p *plan) conclude() {
	steps := progressOf(p.draft)
	switch {
	case steps.failed != nil:
		p.concludeAfterFailure(steps)
	case steps.hasActive || steps.hasPending:
		return // the release goes on
	case steps.tolerated != nil:
		p.end(api.OutcomeFailed, p.failure(steps.tolerated))
	default:
		p.end(api.OutcomeSucceeded, steps.notes)
	}
}

// concludeAfterFailure applies the release's on_failure policy.
func (p *plan) concludeAfterFailure(steps progress) {
	policy := state.OnFailure(p.release)
	switch {
	case p.isUndoneOnFailure():
		p.out.Phase = api.PhaseRollback
		p.out.ReasonPhrase = p.failure(steps.failed)
	case steps.hasActive:
		return // the steps that have begun may finish
	case policy == api.OnFailureContinue && steps.hasPending && !areOnlyRemovalsPending(p.draft):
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

func areOnlyRemovalsPending(r *api.Release) bool {
	return !slices.ContainsFunc(r.Steps, func(s *api.ReleaseStep) bool {
		return s.State == stepPending && s.Action != api.ActionRemove
	})
}

// failure returns why a step fails its release. A rollback with data gets the ordinary text, as its services stay on
// the earlier version even if that fails.
func (p *plan) failure(s *api.ReleaseStep) *api.Phrase {
	if p.isOperatorRollback(s.Service) && !p.takesDataBack() {
		return phrase.CannotGoBack(s.Service, phrase.ReasonOf(s))
	}
	return phrase.StepFailed(s.Service, phrase.ReasonOf(s))
}

// isUndoneOnFailure reports whether the release is rolled back if one of its steps fails.
func (p *plan) isUndoneOnFailure() bool {
	policy := state.OnFailure(p.release)
	if policy == api.OnFailureContinue || policy == api.OnFailurePause {
		return false
	}
	// A cold start has nothing to return to. After data has gone back, the newer versions must stay away.
	return !p.view.IsColdStart(p.release) && !p.takesDataBack()
}
