// Legacy: engines up to 0.2.0 send no advice about rollouts, so it is derived from the status.

package problem

import (
	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// legacyRolloutAdvice says how to continue a service's rollout that won't do so by itself, or returns "".
func legacyRolloutAdvice(s *api.StackStatus, svc *api.ServiceStatus) string {
	id := spec.ServiceID(s.Stack, svc.Name)
	if state.Halted(svc.Rollout) {
		return haltAdvice(s, id, svc.Rollout)
	}
	if svc.Rollout.GetOutcome() != api.OutcomeFailed || svc.Rollout.Release != s.Release {
		return "" // the newest release has no failed rollout of this service
	}
	// Apply refuses a retry while the release is being rolled back, and once it has been.
	if s.Phase == api.PhaseRollback {
		return "deploy the version that should run"
	}
	return "`orch rollout retry " + id + "` starts its rollout again"
}

// haltAdvice names the ways on for the halted rollout of a service.
func haltAdvice(s *api.StackStatus, id string, r *api.Rollout) string {
	advice := "`orch rollout retry " + id + "` starts its rollout again"
	isRetryRefused := r.Release != s.Release || s.Phase == api.PhaseRollback
	if status.ShouldResume(r) || isRetryRefused {
		advice = "`orch rollout resume " + id + "` continues its rollout"
	}
	if status.MayHaveRefusedOp(r) {
		advice += "; if the cause is in its playbook, change that and deploy it again"
	}
	if status.CanAbort(r) {
		advice += "; to roll it back instead, run `orch rollout abort " + id + "`"
	}
	return advice
}
