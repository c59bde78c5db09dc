package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Describe returns what an operator would see of one row's change, or "".
func (w *World) Describe(d state.Delta) string {
	v := w.State.View()
	switch after := d.After.(type) {
	case *api.Task:
		before, _ := d.Before.(*api.Task)
		return task(v, before, after)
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
		var lines []string
		for _, run := range state.ChangedRuns(before, after) {
			text := fmt.Sprintf("%s: run %d %s: %s",
				after.Id, run.Number, cmp.Or(run.Outcome, "begins"), phrase.Reason(run))
			lines = append(lines, strings.TrimSuffix(text, ": "))
		}
		return strings.Join(lines, "\n")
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

func task(v state.View, before, after *api.Task) string {
	before, after = phrase.Worded(before), phrase.Worded(after)
	was, is := before.GetStatus().GetState(), after.Status.GetState()
	text := ""
	switch {
	case before == nil || before.NodeId != after.NodeId:
		text = "+ " + after.Id + " " + Image(v, after)
		if after.NodeId != "" {
			text += " on " + v.Node(after.NodeId).GetName()
		}
		if after.Failures > 0 {
			text += fmt.Sprintf(" (failures %d)", after.Failures)
		}
		if after.Note != "" {
			text += ": " + after.Note
		}
	case was != is && state.Ended(is):
		text = "- " + after.Id + " " + api.StateName(is)
		if after.Status.Message != "" {
			text += ": " + after.Status.Message
		} else if after.StopReason != "" {
			text += ": " + after.StopReason
		}
	case before.Desired != after.Desired:
		text = "  " + after.Id + " stops: " + after.StopReason
	case before.Revision.GetId() != after.Revision.GetId():
		text = "  " + after.Id + " reloads"
	case !before.Drained && after.Drained:
		text = "  " + after.Id + " has drained"
		if after.Cut > 0 {
			text += fmt.Sprintf(" with %d in flight", after.Cut)
		}
	case !before.Status.GetReady() && after.Status.GetReady():
		text = "  " + after.Id + " ready"
	case is == api.TaskState_TASK_STATE_PREPARING && after.Status.HostFaultSince == nil && after.Wait == nil &&
		after.Status.Message != "" && after.Status.Message != before.Status.GetMessage():
		text = "? " + after.Id + ": its agent refuses: " + after.Status.Message
	case before.Status.GetReady() && !after.Status.GetReady() && is == api.TaskState_TASK_STATE_RUNNING:
		text = "  " + after.Id + " unready: " + after.Status.Message
	}
	if w := after.Wait; w != nil && w.Reason != before.GetWait().GetReason() {
		text = cmp.Or(text, "? "+after.Id)
		text += ": " + w.Reason
	}
	return text
}

// Image returns the image of a task.
func Image(v state.View, t *api.Task) string {
	return v.Version(t.ServiceId, t.Version).GetTask().GetImage()
}

func rolloutText(v state.View, before, after *api.Rollout) string {
	name := func(hash string) string { return v.Version(after.ServiceId, hash).GetTask().GetImage() }
	text := ""
	if before == nil {
		return fmt.Sprintf("~ %s: %s -> %s", after.Id, name(after.FromVersion), name(after.ToVersion))
	}
	if n := len(before.Journal); n > 0 && n <= len(after.Journal) {
		switch was, is := before.Journal[n-1], after.Journal[n-1]; {
		case was.EndedAt == nil && is.EndedAt != nil && (!is.Ok || len(is.Failed) > 0):
			text = fmt.Sprintf("~ %s: %s failed: %s\n", after.Id, is.Kind, phrase.Reason(is))
		case len(is.Samples) > len(was.Samples):
			text = fmt.Sprintf("~ %s: sample %d: %s\n", after.Id, len(is.Samples), is.Samples[len(is.Samples)-1].Reason)
		case was.EndedAt == nil && is.By != "":
			text = fmt.Sprintf("~ %s: %s by %s\n", after.Id, is.Text, is.By)
		}
	}
	if len(after.Journal) > len(before.Journal) {
		op := after.Journal[len(after.Journal)-1]
		text += fmt.Sprintf("~ %s: %s", after.Id, rollout.Text(op))
		if op.EndedAt != nil && !op.Ok {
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

// Show returns each service's status and its live tasks, as text.
func (w *World) Show() string {
	v := w.State.View()
	var out strings.Builder
	for _, svc := range v.Services() {
		s := status.Service(v, svc, w.Now)
		fmt.Fprintf(&out, "%s %s %d/%d", svc.Id, s.State, s.Ready, s.Want)
		if s.Reason != "" {
			fmt.Fprintf(&out, ": %s", s.Reason)
		}
		out.WriteString("\n")
		tasks := v.TasksOf(svc.Id)
		slices.SortFunc(tasks, func(a, b *api.Task) int {
			return cmp.Or(state.CompareSlots(a.SlotId, b.SlotId), cmp.Compare(a.Attempt, b.Attempt))
		})
		for _, t := range tasks {
			if !state.Live(t) {
				continue
			}
			fmt.Fprintf(&out, "  %s %s %s", t.Id, Image(v, t), api.StateName(t.Status.GetState()))
			if t.NodeId != "" {
				fmt.Fprintf(&out, " on %s", cmp.Or(v.Node(t.NodeId).GetName(), t.NodeId))
			}
			if t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING && !state.Ready(t) {
				out.WriteString(" (not ready)")
			}
			if t.Wait != nil {
				fmt.Fprintf(&out, ": %s, since %s", phrase.Reason(t.Wait), w.clock(t.Wait.Since.AsTime()))
				if t.Wait.Deadline != nil {
					fmt.Fprintf(&out, ", until %s", w.clock(t.Wait.Deadline.AsTime()))
				}
			}
			out.WriteString("\n")
		}
	}
	return out.String()
}

// Really returns what actually runs on each node, whatever the engine believes, as text.
func (w *World) Really() string {
	var out strings.Builder
	for _, id := range sortedKeys(w.agents) {
		fmt.Fprintf(&out, "%s:", cmp.Or(w.State.View().Node(id).GetName(), id))
		for _, task := range sortedKeys(w.agents[id].local) {
			if st := w.agents[id].local[task].State; st >= api.TaskState_TASK_STATE_STARTING && !state.Ended(st) {
				out.WriteString(" " + task)
			}
		}
		out.WriteString("\n")
	}
	return out.String()
}

func (w *World) clock(t time.Time) string { return t.UTC().Format("15:04:05") }

// releaseText describes the change of a release of more than one service.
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
		if was := state.Step(before, s.Service); was.GetState() != s.State && s.Action != api.ActionChange {
			add("%s %s: %s", s.Service, s.State, phrase.Reason(s))
		}
	}
	if before.Outcome != after.Outcome {
		add("%s: %s", after.Outcome, phrase.Reason(after))
	}
	return strings.Join(lines, "\n")
}
