package release

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// In a stack's first release, a service may crash only because another service isn't up yet. For example, web exits
// until db accepts connections, but doesn't declare that dependency. So its step isn't failed at once:
//
//   - A step is failing if it stays begun, but has a reason. judgeByStatus sets that reason, and clears it on recovery.
//   - A step is blocked if it creates a service that depends on a stalled service, so that its tasks can't start.
//   - A step is stalled if it is failing, is blocked, has failed, or is pending behind a stalled step.
//
// In any release, a failed step is tolerated if its rollout's policy is to continue. The steps after it then begin.

// isFailing reports whether a step's service fails, but still has time to recover.
func isFailing(s *api.ReleaseStep) bool { return s.State == api.StepBegun && phrase.ReasonOf(s) != nil }

// failHopelessSteps fails the failing steps once no other step can begin or is making progress, so that nothing could
// help them any more. Pending steps don't count as progress, as they may be waiting for a failing step.
func (p *plan) failHopelessSteps() {
	if !slices.ContainsFunc(p.draft.Steps, isFailing) || len(state.Startable(p.draft)) > 0 {
		return
	}
	for _, s := range p.draft.Steps {
		if s.State == api.StepBegun && !isFailing(s) && !isBlocked(p.draft, s) {
			return
		}
	}
	// If a step has just changed, that may be what the failing ones needed, so they are judged once more.
	hasStepChanged := len(p.out.Steps) > 0
	for i, s := range p.draft.Steps {
		if !isFailing(s) {
			continue
		}
		if hasStepChanged {
			p.wake[s.Service] = p.now
		} else {
			p.putStep(i, withState(s, api.StepFailed, phrase.ReasonOf(s)))
		}
	}
}

// isBlocked reports whether a service that is being created can't become ready, as one that it depends on fails. A
// tolerated failure counts too: it lets the step begin, but the tasks still wait for their dependencies.
func isBlocked(r *api.Release, s *api.ReleaseStep) bool {
	if s.Action != api.ActionCreate {
		return false
	}
	return slices.ContainsFunc(spec.Find(r.Spec.Services, s.Service).GetDependsOn(), func(d *api.Dependency) bool {
		return isStalled(r, d.Service)
	})
}

// isStalled reports whether the step of a service fails, or waits for one that does. The recursion ends because
// validation refuses cycles of dependencies.
func isStalled(r *api.Release, service string) bool {
	s := state.Step(r, service)
	isOperatorRollback := state.PaceOf(r, service) != ""
	switch {
	case s == nil:
		return false // the release doesn't change it
	case s.State == stepPending:
		return slices.ContainsFunc(s.After, func(on string) bool {
			return !state.Step(r, on).GetTolerated() && isStalled(r, on)
		})
	case isOperatorRollback && s.Action == api.ActionRollout:
		return false // even if its rollout fails, the version that ran before serves its dependents again
	case s.State == api.StepBegun:
		return isFailing(s) || isBlocked(r, s)
	default:
		return s.State == api.StepFailed
	}
}

// skipDependents fails the pending steps whose predecessors have failed, directly or through other steps.
func (p *plan) skipDependents() {
	// The steps are sorted by name, not by dependency, so one round may not reach the end of a chain.
	for again := true; again; {
		again = false
		for i, s := range p.draft.Steps {
			if s.State != stepPending {
				continue
			}
			if failed := p.failedPredecessor(s); failed != "" {
				skipped := withState(s, api.StepFailed, phrase.DependencyFailed(failed))
				skipped.Skipped = true
				p.putStep(i, skipped)
				again = true
			}
		}
	}
}

// failedPredecessor returns the name of a service whose failure keeps a step from starting, or "". An operator's
// rollback goes on past a service that it couldn't roll back, whatever the action of that step.
func (p *plan) failedPredecessor(s *api.ReleaseStep) string {
	for _, service := range s.After {
		before := state.Step(p.draft, service)
		if before.GetState() == api.StepFailed && !before.Tolerated && !p.isOperatorRollback(service) {
			return service
		}
	}
	return ""
}
