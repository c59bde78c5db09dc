package state

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// What `orch rollout` does to a rollout:
//   - pause halts a rollout in progress.
//   - resume continues a halted rollout in its direction, which may be backward. After an operator's pause it goes on
//     where it was, and after a failure it starts over.
//   - retry starts it again from its first op, always toward the new version.
//   - abort rolls it back.
//   - promote ends the wait for that signal or, with --full, all remaining waits.
//
// A release may have paused or failed because of the rollout, so resume, retry and abort reopen it (resumeRelease).

// signalRollout applies an operator's signal to a service's newest rollout. The functions for the signals get a copy of
// the rollout's row.
func (w *writer) signalRollout(s *api.SignalRollout) error {
	svc := w.Service(s.GetServiceId())
	if svc == nil {
		return refuse(NotFound, "no service %q", s.GetServiceId())
	}
	old := w.Rollout(svc.RolloutId)
	if old == nil {
		return refuse(NotFound, "service %q has no rollout", svc.Id)
	}
	r := shallowRollout(old)
	if s.Full {
		return w.promoteFully(svc, r, s)
	}
	switch s.Signal {
	case api.SignalPause:
		return w.pauseRollout(r, s)
	case api.SignalResume:
		return w.resumeRollout(svc, r, s)
	case api.SignalRetry:
		return w.retryRollout(svc, r, s)
	case api.SignalAbort:
		return w.abortRollout(svc, r, s)
	default: // a promotion, or a signal that the strategy has named
		return w.endWaitForSignal(svc, r, s)
	}
}

// cannot refuses a signal.
func cannot(s *api.SignalRollout, why string) error {
	return refuse(Invalid, "cannot %s the rollout of %q: %s", s.Signal, s.ServiceId, why)
}

// refuseForOutcome refuses a signal that doesn't apply to a rollout with this outcome.
func refuseForOutcome(s *api.SignalRollout, outcome string) error {
	return cannot(s, "it "+phrase.Outcome(outcome))
}

func (w *writer) pauseRollout(r *api.Rollout, s *api.SignalRollout) error {
	if r.Outcome != "" {
		return refuseForOutcome(s, r.Outcome)
	}
	w.endRollout(r, api.OutcomePaused, phrase.PausedBy(s.By))
	return nil
}

// resumeRollout continues a halted rollout in the direction that it had.
func (w *writer) resumeRollout(svc *api.Service, r *api.Rollout, s *api.SignalRollout) error {
	if !Halted(r) {
		return refuseForOutcome(s, r.Outcome)
	}
	if w.resumesInPlace(r) {
		dropOpenOp(r)
	} else {
		w.cancelTrial(r)
		startOver(r)
	}
	// A rollout that is rolling back, or has given that up (Kept), keeps its reason.
	if r.Phase != api.PhaseRollback && !r.Kept {
		r.Reason, r.ReasonPhrase = "", nil
	}
	w.continueRollout(svc, r)
	return nil
}

// resumesBetweenOps is the command set since which a rollout that was paused between two ops keeps its journal.
const resumesBetweenOps = 14

// resumesInPlace reports whether a halted rollout continues where it was, as it does after an operator's pause.
func (w *writer) resumesInPlace(r *api.Rollout) bool {
	// A strategy replays its journal, so it would only repeat a failure that is recorded there.
	hasFailed := hasBegun(r) && r.Journal[len(r.Journal)-1].Kind == api.OpFail
	if hasFailed || r.Outcome != api.OutcomePaused {
		return false
	}
	// No op is open just after a promotion, or after an op that ends at once. Older command sets start over then.
	return openOp(r) != nil || w.set >= resumesBetweenOps
}

// retryRollout starts a rollout over that is halted, has failed or was rolled back, toward its new version.
func (w *writer) retryRollout(svc *api.Service, r *api.Rollout, s *api.SignalRollout) error {
	if r.Outcome == "" || r.Outcome == api.OutcomeSucceeded || r.Outcome == api.OutcomeSuperseded {
		return refuseForOutcome(s, r.Outcome)
	}
	release := w.Release(svc.Stack, r.Release)
	if !w.isNewestRelease(release) || release.Outcome == api.OutcomeRolledBack {
		return cannot(s, "its release is over; `orch run` deploys a playbook again")
	}
	if release.Phase == api.PhaseRollback && release.Outcome == "" {
		return cannot(s, fmt.Sprintf("release %d is being rolled back", release.Number))
	}
	w.cancelTrial(r)
	startOver(r)
	r.Phase = api.PhaseForward // Plain and Kept stay, so such a rollout still runs without a strategy
	r.Reason, r.ReasonPhrase = "", nil
	w.continueRollout(svc, r)
	return nil
}

func (w *writer) abortRollout(svc *api.Service, r *api.Rollout, s *api.SignalRollout) error {
	switch {
	case !isUnfinished(r):
		return refuseForOutcome(s, r.Outcome)
	case r.Phase == api.PhaseRollback:
		return cannot(s, "it is already being rolled back")
	case r.From == nil || r.FromVersion == r.ToVersion:
		return cannot(s, "there is no other version to roll back to")
	}
	// The release has to be open to see the rollback end, which then fails its step.
	w.resumeRelease(svc, r.Release)
	w.rollBack(r, phrase.AbortedBy(s.By))
	return nil
}

// promoteFully lets a rollout skip all of its remaining waits.
func (w *writer) promoteFully(svc *api.Service, r *api.Rollout, s *api.SignalRollout) error {
	switch {
	case s.Signal != api.SignalPromote:
		return cannot(s, "only a promotion can be full")
	case Halted(r):
		return cannot(s, "it "+phrase.Outcome(r.Outcome)+"; run `orch rollout resume "+svc.Id+"` first")
	case r.Outcome != "":
		return refuseForOutcome(s, r.Outcome)
	case r.Phase == api.PhaseRollback:
		return cannot(s, "it is being rolled back; `orch rollback "+svc.Stack+" --now` speeds that up")
	}
	r.Hurried = true
	w.put(rolloutTable, r)
	return nil
}

// endWaitForSignal ends the open op, if that waits for the signal.
func (w *writer) endWaitForSignal(svc *api.Service, r *api.Rollout, s *api.SignalRollout) error {
	op := openOp(r)
	if r.Outcome != "" || op.GetKind() != api.OpWaitSignal {
		// During a standby, the new version has all traffic and the old tasks still run.
		if s.Signal == api.SignalPromote && r.Outcome == "" && IsStandingBy(r) {
			return refuse(Invalid, "the rollout of %q has already switched: add --full to end its standby", svc.Id)
		}
		return refuse(Invalid, "the rollout of %q doesn't wait for %q: it %s", svc.Id, s.Signal,
			phrase.Outcome(r.Outcome))
	}
	if op.Text != s.Signal { // the name of the signal that the op waits for
		return refuse(Invalid, "the rollout of %q doesn't wait for %q, but for %q", svc.Id, s.Signal, op.Text)
	}
	op = proto.CloneOf(op)
	op.Ok = true
	op.EndedAt = w.now
	op.By = s.By
	replaceLastOp(r, op)
	w.put(rolloutTable, r)
	return nil
}

// startOver restarts a rollout from its first op.
func startOver(r *api.Rollout) {
	r.Journal, r.FailedTasks = nil, nil
	// Hurried skips all waits. That is forgotten if it came from a full promotion, but a rollback (Plain) keeps it.
	if !r.Plain {
		r.Hurried = false
	}
	r.Generation++ // a step that the leader has planned from the old journal no longer applies
}

// continueRollout stores a rollout as being in progress again, with a new deadline, and resumes its release.
func (w *writer) continueRollout(svc *api.Service, r *api.Rollout) {
	r.Outcome, r.EndedAt = "", nil
	w.setDeadline(r)
	w.put(rolloutTable, r)
	w.resumeRelease(svc, r.Release)
}

// isNewestRelease reports whether a release is the newest one of its stack. It is false for nil.
func (v View) isNewestRelease(r *api.Release) bool {
	return r != nil && r.Number == v.Stack(r.Stack).GetRelease()
}

// resumeRelease reopens a release that has paused or failed, and gives a service's failed step another attempt. It
// leaves a release alone that is rolling back, or that a newer one has followed.
func (w *writer) resumeRelease(svc *api.Service, number uint64) {
	old := w.Release(svc.Stack, number)
	if !w.isNewestRelease(old) || old.Phase == api.PhaseRollback {
		return
	}
	canResume := old.Outcome == "" || old.Outcome == api.OutcomePaused || old.Outcome == api.OutcomeFailed
	if !canResume {
		return
	}
	release := shallowRelease(old)
	release.Outcome, release.EndedAt = "", nil
	release.Reason, release.ReasonPhrase = "", nil
	resetFailedSteps(release, svc.Name)
	w.put(releaseTable, release)
}

// resetFailedSteps begins the failed step of a service again. The failed steps that wait for it, directly or through
// each other, become pending.
func resetFailedSteps(release *api.Release, service string) {
	reset := map[string]bool{service: true}
	isReset := func(name string) bool { return reset[name] }
	for changed := true; changed; { // the steps are sorted by name, so one round may not reach all of them
		changed = false
		for i, step := range release.Steps {
			if step.State != api.StepFailed {
				continue
			}
			switch {
			case step.Service == service:
				release.Steps[i] = withoutFailure(step, api.StepBegun)
			case slices.ContainsFunc(step.After, isReset):
				release.Steps[i] = withoutFailure(step, stepPending)
			default:
				continue
			}
			reset[step.Service] = true
			changed = true
		}
	}
}

// withoutFailure returns a copy of a failed step in another state.
func withoutFailure(step *api.ReleaseStep, state string) *api.ReleaseStep {
	step = proto.CloneOf(step)
	step.State = state
	step.Reason, step.ReasonPhrase = "", nil
	step.Tolerated, step.Skipped = false, false
	return step
}

// dropOpenOp removes the open op from the journal of a rollout that continues after an interruption, so that the op
// begins again. Otherwise it could fail for a deadline that has passed meanwhile, or judge by outdated results. Three
// kinds stay: a pause only lets time pass, and a job's run and a snapshot have their progress in other rows.
func dropOpenOp(r *api.Rollout) {
	op := openOp(r)
	if op == nil {
		return
	}
	if op.Kind == api.OpPause || op.Kind == api.OpRun || op.Kind == api.OpSnapshot {
		return
	}
	r.Journal = r.Journal[:len(r.Journal)-1]
	r.Generation++
}

// renewRolloutDeadlines drops the open op of a service's rollout when its stack starts again, as the op's deadline
// has passed while the stack was stopped. The op begins again.
func (w *writer) renewRolloutDeadlines(svc *api.Service) {
	old := w.Rollout(svc.RolloutId)
	if old == nil || old.Outcome != "" {
		return
	}
	r := shallowRollout(old)
	dropOpenOp(r)
	if r.Deadline != nil { // a rollout that hasn't begun gets its deadline with its first op
		w.setDeadline(r)
	}
	w.put(rolloutTable, r)
}
