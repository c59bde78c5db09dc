package render

import (
	"fmt"
	"strings"

	"orch/cmd/internal/cli"
	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/internal/span"
)

// OpWords says what an op does, for an operator who doesn't know the ops. The note has the details, or is "".
func OpWords(op *api.Op, isRollback bool) (text, note string) {
	switch op.Kind {
	case api.OpBegin:
		return "Start the rollback", ""
	case api.OpReplace:
		return replaceWords(op, isRollback)
	case api.OpSurge:
		return "Run " + cli.Counted(int(op.Count), "new task") + " beside the old ones", ""
	case api.OpAdopt:
		if len(op.Removed) > 0 {
			note = "Replacing " + slotWords(op.Removed)
		}
		return fmt.Sprintf("Keep the %s %s", op.Group, cli.Plural(len(op.Slots), "task")), note
	case api.OpDrop:
		return fmt.Sprintf("Stop the %s tasks", op.Group), ""
	case api.OpWaitHealthy:
		return healthWords(op), duringWords("During ", op)
	case api.OpPause:
		if op.Duration.AsDuration() == 0 && op.During != "" {
			return "Wait for the time window " + op.During, ""
		}
		return "Wait for " + span.Format(op.Duration.AsDuration()), duringWords("During ", op)
	case api.OpCheck:
		return "Check " + rollout.ProbeText(op.Probe), ""
	case api.OpAnalyze:
		return "Watch " + rollout.ProbeText(op.Probe),
			cli.Counted(int(op.Count), "sample") + ", " + span.Format(op.Interval.AsDuration()) + " apart"
	case api.OpTraffic:
		if op.Mirror > 0 {
			note = fmt.Sprintf("Also mirror %d%% of the requests to it", op.Mirror)
			if len(op.Methods) > 0 {
				note += " (" + strings.Join(op.Methods, ", ") + ")"
			}
		}
		return fmt.Sprintf("Send %d%% of the traffic to the new version", op.Count), note
	case api.OpWaitSignal:
		if op.Text == api.SignalPromote {
			return "Wait for an operator to promote", ""
		}
		return fmt.Sprintf("Wait for the signal %q", op.Text), ""
	case api.OpRun:
		return "Run the job " + op.Text, ""
	case api.OpEvent:
		return "Record an event", op.Text
	case api.OpSnapshot:
		if op.Order == api.OrderStopFirst {
			note = "It finishes once the old task has stopped"
		}
		return "Take a snapshot of " + op.Text, note
	case api.OpSucceed:
		if isRollback {
			return "Finish the rollback", ""
		}
		return "Finish the rollout", ""
	case api.OpFail:
		return failWords(op), ""
	}
	return rollout.Label(op), ""
}

func replaceWords(op *api.Op, isRollback bool) (text, note string) {
	text, note = "Replace "+slotWords(op.Slots), "Start new, stop old"
	if op.Order == api.OrderStopFirst {
		note = "Stop old, start new"
	}
	if isRollback {
		return "Roll back " + slotWords(op.Slots), strings.NewReplacer("old", "new", "new", "old").Replace(note)
	}
	return text, note
}

func healthWords(op *api.Op) string {
	subject, is, stays := slotWords(op.Slots), "are", "stay"
	if op.Group != "" {
		subject = "the " + op.Group + " " + cli.Plural(len(op.Slots), "task")
	}
	if len(op.Slots) == 1 {
		is, stays = "is", "stays"
	}
	if d := op.Duration.AsDuration(); d > 0 {
		return fmt.Sprintf("Check that %s %s healthy for %s", subject, stays, span.Format(d))
	}
	return fmt.Sprintf("Wait until %s %s healthy", subject, is)
}

// HealthClause returns a wait for health as the end of the note of the replacement before it.
func HealthClause(op *api.Op) string {
	if d := op.Duration.AsDuration(); d > 0 {
		return ", then watch for " + span.Format(d) + duringWords(" during ", op)
	}
	return ", then wait until healthy"
}

func failWords(op *api.Op) string {
	switch op.Policy {
	case api.OnFailureRollback:
		return "Give up and roll back"
	case api.OnFailurePause:
		return "Pause until an operator decides"
	default:
		return "Mark the rollout as failed"
	}
}

func duringWords(prefix string, op *api.Op) string {
	if op.During == "" {
		return ""
	}
	return prefix + op.During
}

func slotWords(slots []string) string {
	if len(slots) == 0 {
		return "the tasks"
	}
	names := make([]string, len(slots))
	for i, id := range slots {
		names[i] = rollout.Short(id)
	}
	return cli.FirstFew(names)
}
