package status

import (
	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/state"
)

// rolloutAdvice returns the ways on for a rollout that is halted, or has failed in the newest release. Otherwise it
// returns nil.
func (s *summary) rolloutAdvice() *api.Advice {
	r := s.Rollout
	hasFailed := r.GetOutcome() == api.OutcomeFailed && r.Release == s.view.Stack(s.svc.Stack).GetRelease()
	if !state.Halted(r) && !hasFailed {
		return nil
	}
	trial := advice.On(s.view, s.now)
	steps := advice.If(advice.OnceFixed, s.continuation(trial))
	if state.Halted(r) && MayHaveRefusedOp(r) {
		edit := advice.Manual("change that and deploy it again")
		steps = append(steps, advice.If("if the cause is in its playbook", edit)...)
	}
	abort := trial.Offer(advice.Signal(s.svc.Id, api.SignalAbort), "")
	return &api.Advice{Steps: append(steps, advice.If("to roll it back instead", abort...)...)}
}

// continuation returns the first way to continue the rollout that would be accepted.
func (s *summary) continuation(trial advice.Trial) *api.AdviceStep {
	// A retry goes forward, which would work against a release that is being undone.
	isBeingUndone := s.view.Release(s.svc.Stack, s.Rollout.Release).GetPhase() == api.PhaseRollback
	if !ShouldResume(s.Rollout) && !isBeingUndone {
		if step, err := trial.Try(advice.Signal(s.svc.Id, api.SignalRetry), "starts its rollout again"); err == nil {
			return step
		}
	}
	if step, err := trial.Try(advice.Signal(s.svc.Id, api.SignalResume), "continues its rollout"); err == nil {
		return step
	}
	return advice.Manual("deploy the version that should run")
}

// MayHaveRefusedOp reports whether a rollout has halted right after a failed op that isn't a wait or a job. Its policy
// or its strategy may not allow that op, and then resuming fails in the same way.
func MayHaveRefusedOp(r *api.Rollout) bool {
	n := len(r.Journal)
	if n < 2 || r.Journal[n-1].Kind != api.OpFail {
		return false
	}
	op := r.Journal[n-2]
	return !op.Ok && op.Kind != api.OpWaitHealthy && op.Kind != api.OpRun
}
