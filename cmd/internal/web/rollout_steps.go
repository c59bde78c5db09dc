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

// rolloutStepsOf returns the steps for a rollout's journal and the ops that are expected after it.
func rolloutStepsOf(r *api.Rollout, coming []*api.Op) (steps []rolloutStep) {
	ops := slices.Concat(r.Journal, coming)
	undo := undoStart(r, ops)
	isRollback := false // the ops since the last "begin" belong to a rollback
	for i := 0; i < len(ops); i++ {
		first, last := ops[i], ops[i]
		if first.Kind == api.OpBegin {
			isRollback = first.Text != "" // the engine only gives a text to the "begin" of a rollback
			// A "begin" is only a step where the rollout turns around, and no "fail" before it already says so.
			if !isRollback || i == 0 || ops[i-1].Kind == api.OpFail {
				continue
			}
		}
		step := rolloutStep{Number: len(steps) + 1, State: stepComing, Tone: idle}
		step.Text, step.Note = rollout.Sentence(first, isRollback && i < undo)
		causesUndo := i == undo-1 && first.Kind == api.OpFail // it stands in for the "begin" that is skipped
		if i == undo || causesUndo {
			step.Text = "Undo the rollback"
		} else if i > undo && first.Kind == api.OpSucceed {
			step.Text = "Finish undoing the rollback"
		}
		if i+1 < len(ops) && isWaitAfterReplace(first, ops[i+1]) {
			i++
			last = ops[i]
			step.Note += rollout.HealthClause(last)
		}
		if first.BegunAt != nil {
			step.record(r, first, last)
		}
		if n := len(steps); first.Kind == api.OpFail && n > 0 && steps[n-1].State == stepFailed {
			step.State, step.Tone = stepDone, warn // it only reacts to the failure
			if step.Result == steps[n-1].Result {
				step.Result = ""
			}
		}
		steps = append(steps, step)
	}
	return steps
}

// undoStart returns the index of the op from which on a rollback is undone, or one that no op has.
func undoStart(r *api.Rollout, ops []*api.Op) int {
	// Kept means that the rollback of a failed rollout has failed too, and Plain that an operator asked for one.
	isOperatorRollbackUndone := r.Plain && r.Phase == api.PhaseRollback
	if r.Kept || isOperatorRollbackUndone {
		for i, op := range slices.Backward(ops) {
			if op.Kind == api.OpBegin && i > 0 {
				return i
			}
		}
	}
	return math.MaxInt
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
	if op.Kind == api.OpWatch {
		return "So far, " + op.Samples[0].Reason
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
