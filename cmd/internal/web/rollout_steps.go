package web

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state/phrase"
)

// stepState is how far a step of a rollout is. Screen readers read it.
type stepState string

const (
	stepDone        stepState = "done"
	stepCurrent     stepState = "current"
	stepFailed      stepState = "failed"
	stepInterrupted stepState = "interrupted"
	stepComing      stepState = "coming"
)

// rolloutStep is an entry of a rollout's timeline: an op, or a replacement together with the wait for its health.
type rolloutStep struct {
	Number       int
	State        stepState
	Tone         tone
	Text         string
	Note, Result string
	Took         string

	begun  time.Time // zero: it is coming
	origin string    // of the op that it is at
}

// A journal has a "begin" for each direction that its rollout takes; engine/control/rollout/direction.go lists them.
// In these examples for an update from v1 to v2, "begin*" satisfies beginsRollback, "..." stands for replacements and
// waits, and the brackets enclose the ops that undo a rollback, which means that they return to v2.
//
//	the update succeeds                 begin ... succeed
//	it fails, and is rolled back        begin ... fail begin* ... succeed
//	another service fails the release   begin ... succeed begin* ... succeed
//	v1 fails in the rollback too        begin ... fail begin* ... fail [begin* ... succeed]
//	an operator's rollback              begin* ... succeed
//	v1 fails in that                    begin* ... fail [begin* ... succeed]
//	it is turned around from outside    begin* ... [begin* ... succeed]
//
// Each turn is shown as one step. That is the "fail" if there is one, and otherwise the "begin*".

// rolloutStepsOf returns the steps for a rollout's journal and the ops that are expected after it.
func rolloutStepsOf(r *api.Rollout, coming []*api.Op) (steps []rolloutStep) {
	ops := slices.Concat(r.Journal, coming)
	undo := turnToUndo(r, ops)
	isRollback := false // the ops since the last "begin" belong to a rollback
	for i := 0; i < len(ops); i++ {
		first, last := ops[i], ops[i]
		if first.Kind == api.OpBegin {
			isRollback = beginsRollback(first)
			if !isTurnWithoutFail(ops, i) {
				continue
			}
		}
		step := rolloutStep{Number: len(steps) + 1, State: stepComing, Tone: idle}
		// The ops after the turn lead to v2, so they are worded like an update: "Replace", not "Roll back".
		step.Text, step.Note = rollout.Sentence(first, isRollback && i <= undo)
		if i == undo {
			step.Text = "Undo the rollback"
		} else if i > undo && first.Kind == api.OpSucceed {
			step.Text = "Finish undoing the rollback"
		}
		// A replacement and its wait share a step. Only the wait is skipped, so the loop never misses a turn.
		if i+1 < len(ops) && isWaitAfterReplace(first, ops[i+1]) {
			i++
			last = ops[i]
			step.Note += rollout.HealthClause(last)
		}
		if first.BegunAt != nil {
			step.record(r, first, last)
		}
		if first.Kind == api.OpFail && len(steps) > 0 {
			step.avoidRepeatingFailure(steps[len(steps)-1])
		}
		steps = append(steps, step)
	}
	return steps
}

// beginsRollback reports whether a "begin" starts a rollback or its undoing. The engine gives a text only to those.
func beginsRollback(begin *api.Op) bool { return begin.Text != "" }

// isTurnWithoutFail reports whether the "begin" at index i turns the rollout around, and no "fail" already shows that.
func isTurnWithoutFail(ops []*api.Op, i int) bool {
	return beginsRollback(ops[i]) && i > 0 && ops[i-1].Kind != api.OpFail
}

// avoidRepeatingFailure shows the step of a "fail" as done if it only reacts to the failure of the previous step.
// Otherwise, as when a deadline passes between two ops, no other step shows the failure. The step then stays failed,
// even if its text names the reaction, such as "Undo the rollback".
func (s *rolloutStep) avoidRepeatingFailure(previous rolloutStep) {
	if previous.State != stepFailed {
		return
	}
	s.State, s.Tone = stepDone, warn
	if s.Result == previous.Result {
		s.Result = ""
	}
}

// noUndo is greater than any index, so that all ops count as coming before the undoing.
const noUndo = math.MaxInt

// turnToUndo returns the index of the op that is shown as the turn from a rollback to its undoing, or noUndo.
func turnToUndo(r *api.Rollout, ops []*api.Op) int {
	if !isRollbackUndone(r) {
		return noUndo
	}
	// The rollout is still undoing its rollback, or has ended that way, so this is its last turn.
	for i, op := range slices.Backward(ops) {
		// A "fail" that has ended the rollout is no turn. Any other is one, even before its "begin" is in the journal.
		hasEndedRollout := i == len(ops)-1 && r.Outcome != ""
		if op.Kind == api.OpFail && !hasEndedRollout {
			return i
		}
		if op.Kind == api.OpBegin && isTurnWithoutFail(ops, i) {
			return i
		}
	}
	return noUndo
}

// isRollbackUndone reports whether a rollout has given up a rollback in favor of the newer version.
func isRollbackUndone(r *api.Rollout) bool {
	if r.Kept {
		return true // its automatic rollback has failed
	}
	// An operator's rollback (Plain) is a rollout of its own, which moves to the earlier version in PhaseForward. In
	// PhaseRollback, it is itself being rolled back.
	return r.Plain && r.Phase == api.PhaseRollback
}

func isWaitAfterReplace(op, next *api.Op) bool {
	hasFailed := op.EndedAt != nil && !op.Ok
	if op.Kind != api.OpReplace || hasFailed {
		return false
	}
	return next.Kind == api.OpWaitHealthy && slices.Equal(op.Slots, next.Slots)
}

// record fills in what has become of a step that has begun.
func (s *rolloutStep) record(r *api.Rollout, first, last *api.Op) {
	s.begun, s.origin = first.BegunAt.AsTime(), cmp.Or(last.Origin, first.Origin)
	end, reason := last.EndedAt, render.ResultText(phrase.Reason(last))
	switch {
	case end == nil && r.Outcome == "":
		s.State, s.Tone = stepCurrent, busy
		s.Result = samplesSoFar(last)
		if last.Kind == api.OpWaitSignal {
			s.Tone = warn
		}
		s.Took = briefDuration(time.Since(s.begun).Truncate(time.Second))
		return
	case end == nil:
		s.State, s.Tone = stepInterrupted, warn
		s.Result = capitalized(badgeOf(r.Outcome).Text)
		return
	case !last.Ok && isRollbackReason(reason):
		s.State, s.Tone = stepInterrupted, warn
		s.Result = "Interrupted by the rollback"
	case !last.Ok || last.Kind == api.OpFail:
		s.State, s.Tone = stepFailed, bad
		s.Result = asSentence(reason)
		if phrase.Reason(last) == r.Reason {
			s.Result = "" // the top of the page has it
		}
	default:
		s.State, s.Tone = stepDone, good
		if last.By != "" {
			s.Result = "Sent by " + last.By
		} else if last.Kind != api.OpBegin && last.Kind != api.OpSucceed {
			s.Result = reason
		}
	}
	s.Took = briefDuration(end.AsTime().Sub(s.begun))
}

// isRollbackReason reports whether a reason is the one with which the engine ends the current op for a rollback.
func isRollbackReason(reason string) bool {
	return reason == phrase.Reason(&api.Op{ReasonPhrase: phrase.RolloutRolledBack})
}

// samplesSoFar returns the progress of an analysis, or "".
func samplesSoFar(op *api.Op) string {
	if len(op.Samples) == 0 {
		return ""
	}
	if op.Kind == api.OpVisit {
		return op.Samples[0].Reason
	}
	if op.Kind == api.OpWatch || op.Kind == api.OpWaitHealthy {
		return "So far, " + op.Samples[0].Reason // a watch has only one sample, which each new count replaces
	}
	text := fmt.Sprintf("%d of %d samples", len(op.Samples), op.Count)
	isBad := func(s *api.Sample) bool { return !s.Ok }
	if n := len(filtered(op.Samples, isBad)); n > 0 {
		text += fmt.Sprintf(", %d bad", n)
	}
	if last := op.Samples[len(op.Samples)-1].Reason; last != "" {
		text += "; the latest: " + render.ResultText(last)
	}
	return text
}

// focalStep returns the index of the step that matters most: the current one, else the last that failed or was
// interrupted, else the last that has begun. It returns -1 if none has.
func focalStep(steps []rolloutStep) int {
	for _, wanted := range [][]stepState{{stepCurrent}, {stepFailed, stepInterrupted}, {stepDone}} {
		for i, s := range slices.Backward(steps) {
			if slices.Contains(wanted, s.State) {
				return i
			}
		}
	}
	return -1
}
