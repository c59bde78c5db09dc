package rotate

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/status"
	"orch/engine/state"
)

// lookEvery is how often the stack of a step in progress is looked at. Its status depends on its tasks and on the time,
// and watching those would wake the loop in every cluster, whether or not it rotates a secret.
const lookEvery = 250 * time.Millisecond

// Next returns the next command of each rotation that can advance, and when to look again. It is a loop.Next.
func (p Planner) Next(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	for _, r := range v.OpenSecretRotations() {
		step, outcome := lastStep(r), ""
		if step != nil && step.Outcome == "" {
			if outcome = judge(v, step, now); outcome == "" {
				wake = now.Add(lookEvery)
				continue
			}
		}
		current := v.CurrentSecret("", r.Name)
		put := &api.PutSecretRotation{Rotation: proto.CloneOf(r), Expected: current.GetDigest()}
		switch {
		case outcome != "":
			endStep(v, put, outcome)
		case current.GetDigest() != target(r, r.Phase):
			// Somebody has set the secret meanwhile. That is the newer wish, and new releases get that value.
			put.Rotation.Outcome = api.OutcomeSuperseded
		default:
			p.proceed(v, put, current)
		}
		commands = append(commands, command(put))
	}
	return commands, wake
}

// target returns the digest of the value that a phase of a rotation gives to the stacks.
func target(r *api.SecretRotation, phase string) string {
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

// judge returns the outcome of a step, or "" while it is in progress. It goes by the status that `orch run` waits for.
func judge(v state.View, step *api.SecretRotationStep, now time.Time) string {
	s := status.Release(v, step.Stack, step.Release, now)
	switch {
	case s == nil || s.Removed || s.Stopped || s.Outcome == api.OutcomeSuperseded:
		return api.OutcomeSuperseded
	case s.Outcome == api.OutcomeRolledBack:
		return api.OutcomeRolledBack
	case s.Failed:
		return api.OutcomeFailed
	case s.Converged:
		return api.OutcomeSucceeded
	}
	return ""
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
	case r.Phase == api.PhaseRollback:
		// A stack that can't return is no reason to leave the others with the new value.
	case outcome == api.OutcomeFailed || has(v, step.Stack, r.Digest):
		// The stack keeps the value: its policy is to stop for an operator, or what was rolled back is a later release.
		r.Outcome = api.OutcomeFailed
	case r.Digest == r.Replaced:
		// The value was current before, and the rotation only brings it to more stacks: there is none to return to.
		r.Outcome, r.Pending = api.OutcomeFailed, slices.Insert(r.Pending, 0, step.Stack)
	case !isOwn(r, put.Expected):
		r.Outcome = api.OutcomeSuperseded // returning would overwrite the value that somebody has set meanwhile
	default:
		// All stacks are candidates: one that the rotation hasn't reached may have got the value with another release.
		r.Phase, r.Pending = api.PhaseRollback, slices.Clone(r.Stacks)
		slices.Reverse(r.Pending)
		if put.Expected != r.Replaced { // from now on, no other release must get the value that has failed
			put.Current = kept(v, r.Name, r.Replaced)
		}
	}
}

// proceed starts the step of the next stack that needs one, with the value of the rotation's phase, or else ends the
// rotation.
func (p Planner) proceed(v state.View, put *api.PutSecretRotation, value *api.SecretValue) {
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
	d, err := p.draft(v, step.Stack, value)
	if err != nil {
		step.Refused, step.Outcome = true, api.OutcomeFailed
		if r.Phase == api.PhaseForward {
			r.Outcome = api.OutcomeFailed
		} else {
			r.Pending = r.Pending[1:]
		}
		return
	}
	r.Pending, step.Release, step.Changes, step.Stopped = r.Pending[1:], d.Base, d.Changes, d.KeepStopped
	if len(d.Changes) > 0 { // else not even a failed release is retried: that is left to `orch run`
		put.Release = d.Command(r.By).GetPutRelease()
		step.Release++
	}
	if step.Stopped {
		step.Outcome = api.OutcomeSucceeded
	}
}

// needsStep reports whether a pending stack has to be released or waited for.
func needsStep(v state.View, r *api.SecretRotation, stack string, value *api.SecretValue) bool {
	last := lastStep(r)
	again := last.GetStack() == stack && last.Outcome == api.OutcomeSuperseded
	return uses(v, stack, value) && (r.Phase == api.PhaseForward || again || has(v, stack, brought(r)...))
}

// finalOutcome returns the outcome of a rotation that has been through all stacks of its phase.
func finalOutcome(r *api.SecretRotation) string {
	switch {
	case r.Phase == api.PhaseForward:
		return api.OutcomeSucceeded
	case slices.ContainsFunc(r.Steps, func(s *api.SecretRotationStep) bool {
		return s.Phase == api.PhaseRollback && (s.Outcome == api.OutcomeFailed || s.Outcome == api.OutcomeRolledBack)
	}):
		return api.OutcomeFailed
	}
	return api.OutcomeRolledBack
}

// command returns the command of a step. The audit log has its release as one of the rotation's operator.
func command(put *api.PutSecretRotation) *api.Command {
	c := &api.Command{Kind: &api.Command_PutSecretRotation{PutSecretRotation: put}}
	if put.Release != nil {
		c.Audit = draft.AuditEntry(put.Release)
		c.Audit.By, c.Audit.From = put.Rotation.By, put.Rotation.From
	}
	return c
}
