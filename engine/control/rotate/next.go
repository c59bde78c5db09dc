package rotate

import (
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
)

// A rotation gives a secret's new value (Digest) to one stack after the other. Each step is one release, and Pending
// has the stacks that are left. For example, stack a succeeds, but the release of b is rolled back. The rotation then
// enters its rollback phase: it makes the earlier value (Replaced) current again, and releases a once more.
//
// Each command either ends a step or starts the next. Apply refuses it unless the secret's current value is still
// put.Expected, so a value that somebody sets meanwhile is never overwritten.

const (
	clusterWide = "" // the stack of a secret that belongs to the cluster
	inProgress  = "" // the outcome of a step or a rotation that hasn't ended
)

// pollInterval is how often the stack of a step in progress is looked at. Its status depends on its tasks and on the
// time, and watching those would wake the loop in every cluster, whether or not it rotates a secret.
const pollInterval = 250 * time.Millisecond

// Next returns the next command of each rotation that can advance, and when to look again. It is a loop.Next.
func (p Planner) Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	for _, r := range v.OpenSecretRotations() {
		current := v.CurrentSecret(clusterWide, r.Name)
		put := &api.PutSecretRotation{Rotation: proto.CloneOf(r), Expected: current.GetDigest()}
		switch step := lastStep(r); {
		// A step's end comes first. Its rollback may have changed the current value, which isn't somebody else's doing.
		case step != nil && step.Outcome == inProgress:
			outcome := outcomeOfStep(v, step, now)
			if outcome == inProgress {
				wake = now.Add(pollInterval)
				continue
			}
			endStep(v, put, outcome)
		case current.GetDigest() != targetDigest(r, r.Phase):
			// Somebody has set the secret meanwhile. That is the newer wish, and new releases get that value.
			put.Rotation.Outcome = api.OutcomeSuperseded
		default:
			p.startNextStep(v, put, current)
		}
		commands = append(commands, command(put))
	}
	return commands, wake
}

// targetDigest returns the digest of the value that a phase of a rotation gives to the stacks.
func targetDigest(r *api.SecretRotation, phase string) string {
	if phase == api.PhaseRollback {
		return r.Replaced
	}
	return r.Digest
}

func lastStep(r *api.SecretRotation) *api.SecretRotationStep {
	if len(r.Steps) == 0 {
		return nil
	}
	return r.Steps[len(r.Steps)-1]
}

// startNextStep starts the step of the next stack that needs one, with the value of the rotation's phase, or else ends
// the rotation.
func (p Planner) startNextStep(v state.View, put *api.PutSecretRotation, value *api.SecretValue) {
	r := put.Rotation
	for len(r.Pending) > 0 && !needsStep(v, r, r.Pending[0], value) {
		r.Pending = r.Pending[1:]
	}
	if len(r.Pending) == 0 {
		r.Outcome = finalOutcome(r)
		return
	}
	step := &api.SecretRotationStep{Stack: r.Pending[0], Phase: r.Phase}
	r.Steps = append(r.Steps, step)
	release, err := p.draft(v, step.Stack, value)
	// The error isn't stored. Refusals builds the release again to explain it.
	if err != nil {
		step.Refused = true
		step.Outcome = api.OutcomeFailed
		// A refusal ends a rotation on its way forward. The stack stays in Pending, which the CLI lists as not updated.
		// A rotation that reverts goes on with the other stacks.
		if r.Phase == api.PhaseForward {
			r.Outcome = api.OutcomeFailed
		} else {
			r.Pending = r.Pending[1:]
		}
		return
	}
	r.Pending = r.Pending[1:]
	// Base is the number of the stack's newest release, so a new release gets the next number.
	step.Release = release.Base
	step.Changes = release.Changes
	step.Stopped = release.KeepStopped
	// Without changes, the step waits for the stack's current release. Retrying a failed one is left to `orch run`.
	if len(release.Changes) > 0 {
		put.Release = release.Command(r.By).GetPutRelease()
		step.Release++
	}
	if step.Stopped { // a stopped stack has no tasks to wait for
		step.Outcome = api.OutcomeSucceeded
	}
}

// needsStep reports whether a pending stack has to be released or waited for.
func needsStep(v state.View, r *api.SecretRotation, stack string, value *api.SecretValue) bool {
	if !uses(v, stack, value) {
		return false
	}
	if r.Phase == api.PhaseForward {
		return true
	}
	// A rotation that reverts only visits the stacks that have its value or the value of a rotation that it has
	// superseded, and a stack whose step was just superseded.
	last := lastStep(r)
	hasAnotherTurn := last.GetStack() == stack && last.Outcome == api.OutcomeSuperseded
	return hasAnotherTurn || hasAnyValue(v, stack, digestsToRevert(r)...)
}

// finalOutcome returns the outcome of a rotation that has been through all stacks of its phase.
func finalOutcome(r *api.SecretRotation) string {
	if r.Phase == api.PhaseForward {
		return api.OutcomeSucceeded
	}
	for _, step := range r.Steps {
		hasFailed := step.Outcome == api.OutcomeFailed || step.Outcome == api.OutcomeRolledBack
		if step.Phase == api.PhaseRollback && hasFailed {
			return api.OutcomeFailed
		}
	}
	return api.OutcomeRolledBack
}

// command returns the command of a step. The audit log has its release as one of the rotation's operator.
func command(put *api.PutSecretRotation) *api.Command {
	c := &api.Command{Kind: &api.Command_PutSecretRotation{PutSecretRotation: put}}
	if put.Release != nil {
		c.Audit = draft.AuditEntry(put.Release)
		c.Audit.By = put.Rotation.By
		c.Audit.From = put.Rotation.From
	}
	return c
}
