package status

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Stack returns the status of a stack, or nil if it doesn't exist. Clients wait until it is Converged or Failed.
func Stack(v state.View, name string, now time.Time) *api.StackStatus {
	stack := v.Stack(name)
	if stack == nil {
		return nil
	}
	release := v.Release(name, stack.Release)
	out := &api.StackStatus{
		Stack: name, Release: stack.Release, Stopped: stack.Stopped, Removed: stack.Removed, ExpiresAt: stack.ExpiresAt,
		Outcome: release.GetOutcome(), Phase: release.GetPhase(), Reason: phrase.Reason(release),
	}
	allConverged := true
	hasUnhandledFailure := false
	for _, svc := range v.ServicesOf(name) {
		s := Service(v, svc, now)
		out.Services = append(out.Services, s)
		allConverged = allConverged && s.Converged
		// Clients must go on waiting if the release is about to respond, as with a rollback.
		if s.Failed && !handlesFailure(release, svc.Name, v.Rollout(svc.RolloutId)) {
			hasUnhandledFailure = true
		}
	}
	switch {
	case stack.Stopped || stack.Removed || out.Outcome == api.OutcomeSucceeded: // only its services matter
		out.Converged = allConverged
		out.Failed = hasUnhandledFailure
	case out.Outcome == "": // the release is under way; clients see a rollback to its end
		out.Failed = hasUnhandledFailure && out.Phase == api.PhaseForward
	default: // the release hasn't succeeded, even if the services run again
		out.Converged = allConverged
		out.Failed = true
	}
	if HasAftermath(out) {
		addAftermath(v, release, out)
	}
	return out
}

// handlesFailure reports whether the release under way will respond to a service that failed: it judges new
// services and new tasks itself, and the outcome of rollouts.
func handlesFailure(r *api.Release, service string, ro *api.Rollout) bool {
	if r.GetOutcome() != "" {
		return false
	}
	if ro != nil && ro.Release == r.GetNumber() {
		// The release responds to these two outcomes. A rollout that waits for an operator normally holds it up, so
		// clients stop waiting. While a rollout is in progress, its service never counts as failed.
		return ro.Outcome == api.OutcomeRolledBack || ro.Outcome == api.OutcomeFailed
	}
	return state.Step(r, service).GetState() == api.StepBegun
}
