package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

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
			if state.Live(t) {
				fmt.Fprintf(&out, "  %s\n", w.showTask(v, t))
			}
		}
	}
	return out.String()
}

func (w *World) showTask(v state.View, t *api.Task) string {
	text := fmt.Sprintf("%s %s %s", t.Id, Image(v, t), api.StateName(t.Status.GetState()))
	if t.NodeId != "" {
		text += " on " + cmp.Or(v.Node(t.NodeId).GetName(), t.NodeId)
	}
	if t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING && !state.Ready(t) {
		text += " (not ready)"
	}
	if t.Wait != nil {
		text += fmt.Sprintf(": %s, since %s", phrase.Reason(t.Wait), w.clock(t.Wait.Since.AsTime()))
		if t.Wait.Deadline != nil {
			text += ", until " + w.clock(t.Wait.Deadline.AsTime())
		}
	}
	return text
}

// ShowRunning returns what actually runs on each node, whatever the engine believes, as text.
func (w *World) ShowRunning() string {
	var out strings.Builder
	for _, id := range sortedKeys(w.agents) {
		fmt.Fprintf(&out, "%s:", cmp.Or(w.State.View().Node(id).GetName(), id))
		for _, task := range sortedKeys(w.agents[id].actual) {
			if st := w.agents[id].actual[task].State; hasProcess(st) {
				out.WriteString(" " + task)
			}
		}
		out.WriteString("\n")
	}
	return out.String()
}

func (w *World) clock(t time.Time) string { return t.UTC().Format("15:04:05") }

// ShowVolumes returns the rows of all volumes, as text.
func (w *World) ShowVolumes() string {
	v := w.State.View()
	var out strings.Builder
	for _, row := range v.Volumes() {
		line := volumeLabel(row) + ": " + strings.Join(volumeFacts(v, row), ", ")
		fmt.Fprintln(&out, strings.TrimSuffix(line, ": "))
	}
	return out.String()
}

func volumeFacts(v state.View, row *api.Volume) (facts []string) {
	addIf := func(holds bool, text string) {
		if holds && text != "" {
			facts = append(facts, text)
		}
	}
	addIf(true, condition(row))
	addIf(row.Kind != api.VolumeManaged, row.Kind)
	addIf(!row.Exists, "not created yet")
	addIf(row.PerNode, "per node")
	addIf(row.Adopted, "adopted")
	addIf(v.Node(row.NodeId) == nil, "its node was removed")
	addIf(row.Busy(), operationText(v, nil, row.Operation))
	addIf(len(row.Slots) > 0, "of "+strings.Join(row.Slots, " "))
	return facts
}
