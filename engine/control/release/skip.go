package release

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// skipDependents fails the pending steps whose predecessors have failed, directly or through other steps. A release
// with on_failure = "continue" would otherwise wait for them forever.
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

// failedPredecessor returns the name of a service whose failure keeps a step from starting, or "". Two failures
// don't: a tolerated one, where the service's own policy is to continue, and any in an operator's rollback.
func (p *plan) failedPredecessor(s *api.ReleaseStep) string {
	for _, service := range s.After {
		before := state.Step(p.draft, service)
		if before.GetState() == api.StepFailed && !before.Tolerated && !p.isOperatorRollback(service) {
			return service
		}
	}
	return ""
}
