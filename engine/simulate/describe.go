package simulate

import (
	"cmp"
	"fmt"
	"strings"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Describe returns what an operator would see of one row's change, or "". The first character of a line says what it is
// about: + a task is created or placed, - it has ended, ? it waits, ~ a rollout, = a release, * a volume, @ a backup.
// Transcripts and users' tests compare these lines.
func (w *World) Describe(d state.Delta) string {
	v := w.State.View()
	switch after := d.After.(type) {
	case *api.Task:
		before, _ := d.Before.(*api.Task)
		return taskText(v, before, after)
	case *api.Rollout:
		before, _ := d.Before.(*api.Rollout)
		return rolloutText(v, before, after)
	case *api.Release:
		before, _ := d.Before.(*api.Release)
		return releaseText(before, after)
	case *api.Volume:
		before, _ := d.Before.(*api.Volume)
		return volumeText(v, before, after)
	case *api.BackupRun:
		before, _ := d.Before.(*api.BackupRun)
		return w.runText(before, after)
	case *api.Service:
		before, _ := d.Before.(*api.Service)
		return jobRunsText(before, after)
	case nil:
		switch gone := d.Before.(type) {
		case *api.Service:
			return gone.Id + ": gone"
		case *api.Volume:
			return volumeText(v, gone, nil)
		case *api.Stack:
			return "stack " + gone.Name + ": gone"
		}
	}
	return ""
}

// taskText describes the change of a task, and a new reason for which it waits. before is nil for a new task.
func taskText(v state.View, before, after *api.Task) string {
	before, after = phrase.Worded(before), phrase.Worded(after)
	text := taskEventText(v, before, after)
	if after.Wait == nil || after.Wait.Reason == before.GetWait().GetReason() {
		return text
	}
	if text == "" {
		text = "? " + after.Id
	}
	return text + ": " + after.Wait.Reason
}

// taskEventText describes the most important thing that has happened to a task, or returns "".
func taskEventText(v state.View, before, after *api.Task) string {
	if before == nil || before.NodeId != after.NodeId {
		return placementText(v, after)
	}
	oldState, newState := before.Status.GetState(), after.Status.GetState()
	wasReady, isReady := before.Status.GetReady(), after.Status.GetReady()
	switch {
	case oldState != newState && state.Ended(newState):
		text := "- " + after.Id + " " + api.StateName(newState)
		if reason := cmp.Or(after.Status.Message, stopReason(after)); reason != "" {
			text += ": " + reason
		}
		return text
	case before.Desired != after.Desired:
		return "  " + after.Id + " stops: " + stopReason(after)
	case before.Revision.GetId() != after.Revision.GetId(): // its secrets or configs have changed
		return "  " + after.Id + " reloads"
	case !before.Drained && after.Drained:
		if after.Cut > 0 { // its time to drain has run out
			return fmt.Sprintf("  %s has drained with %d in flight", after.Id, after.Cut)
		}
		return "  " + after.Id + " has drained"
	case !wasReady && isReady:
		return "  " + after.Id + " ready"
	case isRefusedByAgent(after) && after.Status.Message != before.Status.GetMessage():
		return "? " + after.Id + ": its agent refuses: " + after.Status.Message
	case wasReady && !isReady && newState == api.TaskState_TASK_STATE_RUNNING:
		return "  " + after.Id + " unready: " + after.Status.Message
	}
	return ""
}

func stopReason(t *api.Task) string { return phrase.Worded(t).StopReason }

// placementText describes a task that is new, or has just got its node.
func placementText(v state.View, t *api.Task) string {
	text := "+ " + t.Id + " " + Image(v, t)
	if t.NodeId != "" {
		text += " on " + v.Node(t.NodeId).GetName()
	}
	if t.Failures > 0 {
		text += fmt.Sprintf(" (failures %d)", t.Failures)
	}
	if note := phrase.Worded(t).Note; note != "" {
		text += ": " + note
	}
	return text
}

// isRefusedByAgent reports whether only its agent's guard of volumes keeps a task from starting, and neither a fault of
// the host nor the engine.
func isRefusedByAgent(t *api.Task) bool {
	if t.Status.GetState() != api.TaskState_TASK_STATE_PREPARING || t.Status.Message == "" {
		return false
	}
	return t.Status.HostFaultSince == nil && t.Wait == nil
}

// Image returns the image of a task.
func Image(v state.View, t *api.Task) string {
	return v.Version(t.ServiceId, t.Version).GetTask().GetImage()
}

// rolloutText describes the change of a rollout: of its last op, a new op, its phase and its outcome, a line for each.
func rolloutText(v state.View, before, after *api.Rollout) string {
	imageOf := func(hash string) string { return v.Version(after.ServiceId, hash).GetTask().GetImage() }
	text := ""
	if before == nil {
		return fmt.Sprintf("~ %s: %s -> %s", after.Id, imageOf(after.FromVersion), imageOf(after.ToVersion))
	}
	// The journal may also get shorter, because resuming a rollout can clear it.
	if n := len(before.Journal); n > 0 && n <= len(after.Journal) {
		if progress := opProgressText(before.Journal[n-1], after.Journal[n-1]); progress != "" {
			text = fmt.Sprintf("~ %s: %s\n", after.Id, progress)
		}
	}
	if len(after.Journal) > len(before.Journal) {
		op := after.Journal[len(after.Journal)-1]
		text += fmt.Sprintf("~ %s: %s", after.Id, rollout.Text(op))
		if op.EndedAt != nil && !op.Ok { // it has failed in the entry that began it
			text += ": refused: " + phrase.Reason(op)
		}
		text += "\n"
	}
	if before.Phase != after.Phase && after.Phase == api.PhaseRollback {
		text += fmt.Sprintf("~ %s: rolls back: %s\n", after.Id, phrase.Reason(after))
	}
	if before.Outcome != after.Outcome {
		line := fmt.Sprintf("~ %s: %s: %s", after.Id, cmp.Or(after.Outcome, "under way"), phrase.Reason(after))
		text += strings.TrimSuffix(line, ": ")
	}
	return strings.TrimSuffix(text, "\n")
}

// opProgressText describes the change of an op that had begun before, or returns "".
func opProgressText(before, after *api.Op) string {
	wasOpen := before.EndedAt == nil
	hasFailed := after.EndedAt != nil && (!after.Ok || len(after.Failed) > 0)
	switch {
	case wasOpen && hasFailed:
		return fmt.Sprintf("%s failed: %s", after.Kind, phrase.Reason(after))
	case len(after.Samples) > len(before.Samples):
		return fmt.Sprintf("sample %d: %s", len(after.Samples), after.Samples[len(after.Samples)-1].Reason)
	case wasOpen && after.By != "": // an operator has sent a signal
		return fmt.Sprintf("%s by %s", after.Text, after.By)
	}
	return ""
}

// jobRunsText describes the runs of a job that have begun or ended.
func jobRunsText(before, after *api.Service) string {
	var lines []string
	for _, run := range state.ChangedRuns(before, after) {
		text := fmt.Sprintf("%s: run %d %s: %s",
			after.Id, run.Number, cmp.Or(run.Outcome, "begins"), phrase.Reason(run))
		lines = append(lines, strings.TrimSuffix(text, ": "))
	}
	return strings.Join(lines, "\n")
}

// releaseText describes the change of a release. It leaves out a release with a single step, for which the lines about
// that service's rollout and tasks say enough.
func releaseText(before, after *api.Release) string {
	if before == nil || len(after.Steps) < 2 {
		return ""
	}
	var lines []string
	add := func(format string, args ...any) {
		line := fmt.Sprintf("= release %d: ", after.Number) + fmt.Sprintf(format, args...)
		lines = append(lines, strings.TrimSuffix(line, ": "))
	}
	if before.Phase == api.PhaseQueued && after.Phase == api.PhaseForward {
		add("begins")
	}
	if before.Phase != after.Phase && after.Phase == api.PhaseRollback {
		add("goes back: %s", phrase.Reason(after))
	}
	for _, s := range after.Steps {
		// A step with ActionChange has no work. It only exists so that a rollback undoes the change.
		if state.Step(before, s.Service).GetState() != s.State && s.Action != api.ActionChange {
			add("%s %s: %s", s.Service, s.State, phrase.Reason(s))
		}
	}
	if before.Outcome != after.Outcome {
		add("%s: %s", after.Outcome, phrase.Reason(after))
	}
	return strings.Join(lines, "\n")
}
