package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/volumesnapshot"
	"orch/internal/shellwords"
	"orch/internal/span"
)

// Waits returns what a rollout waits for, since when, and until when at most (nil: no limit), or ""
// if it has ended.
func Waits(v state.View, r *api.Rollout, now time.Time) (what string, since, until *timestamppb.Timestamp) {
	svc := v.Service(r.ServiceId)
	if r.Outcome != "" || svc == nil {
		return "", nil, nil
	}
	if AwaitsItsTurn(v, r) {
		return turnText(v, r), r.CreatedAt, nil
	}
	if len(r.Journal) == 0 {
		if IsRevert(r) {
			return "starting the rollback", r.CreatedAt, nil
		}
		return "starting the rollout", r.CreatedAt, nil
	}
	op := r.Journal[len(r.Journal)-1]
	since, until = op.BegunAt, op.Deadline
	s := &step{view: v, rollout: r, svc: svc, now: now}
	switch {
	case r.Phase == api.PhaseRollback && len(volumesnapshot.Rewinding(v, svc.Stack)) > 0:
		what = "stopping the tasks that write, and restoring the snapshot of their data"
	case op.EndedAt != nil: // no op is open, as while the strategy is asked for the next one
		since, until = op.EndedAt, nil
		what = "starting the next step"
		if targetsPreviousVersion(r) {
			what = "restoring the previous version"
		}
	default:
		what = s.openOpText(op)
	}
	if until == nil {
		until = r.Deadline
	}
	return what, since, until
}

// lastWaitText returns what the open op of a failing rollout has waited for, or "". The text outlasts the wait, so it
// doesn't name the command that sends a signal.
func (s *step) lastWaitText() string {
	op := s.openOp()
	switch {
	case op == nil:
		return ""
	case op.Kind == api.OpWaitSignal && op.Text == api.SignalPromote:
		return "no operator promoted " + s.rollout.ServiceId
	case op.Kind == api.OpWaitSignal:
		return "no operator sent " + s.rollout.ServiceId + " the signal " + shellwords.Quote(op.Text)
	}
	what, _, _ := Waits(s.view, s.rollout, s.now)
	return what
}

// turnText returns what a rollout waits for while other services of its release come first.
func turnText(v state.View, r *api.Rollout) string {
	stack, name := spec.SplitServiceID(r.ServiceId)
	rel := v.Release(stack, r.Release)
	text := "waiting for its turn in release " + fmt.Sprint(rel.GetNumber()) + DescribePrerequisites(rel, name)
	if IsRevert(r) && !SkipsWaits(r) {
		arguments := stack
		// Without a number, the command only chooses among the releases that have succeeded.
		if target := v.Release(stack, rel.GetRepeats()); target != nil && target.Outcome != api.OutcomeSucceeded {
			arguments += fmt.Sprint(" ", target.Number)
		}
		text += "; `orch rollback " + arguments + " --now` is faster"
	}
	return text
}

// openOpText returns what the open op waits for.
func (s *step) openOpText(op *api.Op) string {
	switch op.Kind {
	case api.OpBegin:
		return "preparing the first step"
	case api.OpSurge:
		return "waiting for old tasks to stop and make room for " + op.Group
	case api.OpPause:
		return s.pauseText(op)
	case api.OpWaitHealthy:
		return s.waitHealthyText(op)
	case api.OpWaitSignal:
		return "waiting for an operator: " + SignalCommand(s.rollout.ServiceId, op.Text)
	case api.OpCheck:
		return "checking " + ProbeText(op.Probe)
	case api.OpAnalyze:
		return fmt.Sprintf("analyzing %s: %d of %d samples", ProbeText(op.Probe), len(op.Samples), op.Count)
	case api.OpWatch:
		return s.watchText(op)
	case api.OpVisit:
		return "sending a request to the " + op.Text + " version" + prefixed(": ", lastSample(op).Reason)
	case api.OpRoom:
		return "measuring the room for new tasks"
	case api.OpSnapshot:
		return "waiting for the snapshot of " + op.Text
	case api.OpRun:
		return fmt.Sprintf("waiting until job %q is done", op.Text)
	default:
		return Label(op)
	}
}

func (s *step) pauseText(op *api.Op) string {
	left := max(0, s.endOfDuration(op, op.BegunAt.AsTime()).Sub(s.now))
	text := "pausing for " + span.Format(max(left.Round(time.Second), min(op.Duration.AsDuration(), time.Second)))
	if op.During != "" {
		text += fmt.Sprintf(" (%s%s)", span.Format(op.Duration.AsDuration()), duringText(op))
	}
	return text
}

func (s *step) waitHealthyText(op *api.Op) string {
	text := "waiting for " + names(op.Slots) + " to become healthy"
	if !s.skipsDuration(op) {
		if d := op.Duration.AsDuration(); d > 0 {
			text = "waiting for " + names(op.Slots) + " to stay healthy for " + span.Format(d)
		}
		text += duringText(op)
	}
	batch := s.examine(op)
	if len(batch.failed) > 0 {
		return text + ": " + firstReason(batch.failed)
	}
	// Slots that only have to stay ready for longer need no explanation.
	maps.DeleteFunc(batch.waiting, func(_, why string) bool { return why == "" })
	if len(batch.waiting) > 0 {
		return text + ": " + firstReason(batch.waiting)
	}
	if state.IsWatch(op) && state.TrafficOf(s.rollout).Steered {
		return s.watchText(op) // the duration is only one of the trial's steps
	}
	return text
}

// firstReason returns the reason of the first slot, and how many others there are.
func firstReason(why map[string]string) string {
	slots := slices.SortedFunc(maps.Keys(why), state.CompareSlots)
	text := Short(slots[0]) + " " + why[slots[0]]
	if n := len(slots) - 1; n > 0 {
		text += fmt.Sprintf(" (and %d more)", n)
	}
	return text
}

// DescribePrerequisites returns the services that have to come through first, as the end of a sentence.
func DescribePrerequisites(rel *api.Release, service string) string {
	var open []string
	for _, on := range state.Step(rel, service).GetAfter() {
		if s := state.Step(rel, on); s != nil && s.State != api.StepDone {
			open = append(open, on)
		}
	}
	if len(open) == 0 {
		return ""
	}
	return ", after " + strings.Join(open, ", ")
}

func names(slots []string) string {
	switch len(slots) {
	case 1:
		return Short(slots[0])
	case 2:
		return Short(slots[0]) + " and " + Short(slots[1])
	}
	return fmt.Sprintf("%d tasks", len(slots))
}
