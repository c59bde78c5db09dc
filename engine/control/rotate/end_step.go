package rotate

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state"
)

// outcomeOfStep returns the outcome of a step. It goes by the status that `orch run` waits for.
func outcomeOfStep(v state.View, step *api.SecretRotationStep, now time.Time) string {
	s := status.Release(v, step.Stack, step.Release, now)
	switch {
	case s == nil || s.Removed || s.Stopped:
		return api.OutcomeSuperseded
	case s.Outcome == api.OutcomeSuperseded:
		return api.OutcomeSuperseded
	case s.Outcome == api.OutcomeRolledBack:
		return api.OutcomeRolledBack
	case s.Failed:
		return api.OutcomeFailed
	case s.Converged:
		return api.OutcomeSucceeded
	}
	return inProgress
}

// endStep records the outcome of the step in progress, and what follows from it.
func endStep(v state.View, put *api.PutSecretRotation, outcome string) {
	r := put.Rotation
	step := lastStep(r)
	step.Outcome = outcome
	switch {
	case outcome == api.OutcomeSuperseded:
		// Somebody has released, stopped or removed the stack. That says nothing about the value, so the stack has
		// another turn: mostly its newer release has the value, too, and is waited for instead.
		r.Pending = slices.Insert(r.Pending, 0, step.Stack)
	case outcome == api.OutcomeSucceeded:
		return // the next pass proceeds to the next stack
	case r.Phase == api.PhaseRollback:
		return // a stack that can't return is no reason to leave the others with the new value
	case outcome == api.OutcomeFailed || hasAnyValue(v, step.Stack, r.Digest):
		// The stack keeps the value, so the others do too. Either its release has failed without a rollback, or the
		// step has waited for somebody else's release, which was rolled back to one that already had the value.
		r.Outcome = api.OutcomeFailed
	default:
		revertIfPossible(v, put, step.Stack)
	}
}

// revertIfPossible turns a rotation around, or else ends it, after a rollback has taken its value from a stack.
func revertIfPossible(v state.View, put *api.PutSecretRotation, stack string) {
	r := put.Rotation
	currentDigest := v.CurrentSecret(clusterWide, r.Name).GetDigest()
	switch {
	case r.Digest == r.Replaced:
		// The value was current before, and the rotation only brings it to more stacks: there is none to return to.
		r.Outcome = api.OutcomeFailed
		r.Pending = slices.Insert(r.Pending, 0, stack) // it is still without the value
	case !isValueOfRotation(r, currentDigest):
		// Somebody has set the secret to an unrelated value meanwhile, which reverting would overwrite.
		r.Outcome = api.OutcomeSuperseded
	default:
		// All stacks are candidates: one that the rotation hasn't reached may have got the value with another release.
		r.Phase = api.PhaseRollback
		r.Pending = slices.Clone(r.Stacks)
		slices.Reverse(r.Pending)
		// From now on, no other release must get the value that has failed, so the command makes the earlier one
		// current. It may be current already: the rotation's first release is the one that stores the new value, and
		// only its rollback also undoes that (see Replaces in Start).
		if currentDigest != r.Replaced {
			put.Current = storedValue(v, r.Name, r.Replaced)
		}
	}
}
