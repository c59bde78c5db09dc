package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/reconcile"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// explained is the maximum number of slots of a service that one answer explains.
const explained = 3

// Explain returns why a service, a slot or a task doesn't run.
func (s *Server) Explain(
	_ context.Context, r *connect.Request[api.ExplainRequest],
) (*connect.Response[api.Explanation], error) {
	v, id, now := s.Store.View(), r.Msg.Id, time.Now()
	slot, service := v.Slot(id), id
	if strings.Contains(id, "#") {
		t := v.Task(id)
		if t == nil {
			return nil, notFound(v, "task", id)
		}
		slot = v.Slot(t.SlotId)
	}
	if slot != nil {
		service = slot.ServiceId
	}
	svc := v.Service(service)
	if svc == nil {
		return nil, notFound(v, "service", id)
	}
	out := &api.Explanation{
		Service: svc.Id, Status: serviceStatus(v, svc, now), Dependencies: reconcile.Dependencies(v, svc, now),
	}
	if out.Advice = out.Status.NextStart.GetAdvice(); out.Advice == "" {
		out.Advice = control.Advice(v, svc, now)
	}
	for _, d := range out.Dependencies {
		if out.Advice == "" && d.Missing != "" && out.Status.Ready < out.Status.Want {
			out.Advice = "see `orch explain " + spec.ServiceID(svc.Stack, d.Service) + "`"
		}
	}
	notes := notesOf(v, v.VolumesOf(svc.Stack))
	if slot != nil {
		out.Slots = append(out.Slots, explainSlot(v, slot, notes, now))
		return connect.NewResponse(out), nil
	}
	newest, rolledBack := map[string]*api.Task{}, map[string]bool{} // by slot
	for slot, tasks := range v.SlotTasks(svc.Id) {
		newest[slot.Id] = foremost(slot, tasks)
		rolledBack[slot.Id] = out.Status.Failed && newest[slot.Id] != state.Latest(tasks) // its attempts show why
	}
	slots, seen := v.SlotsOf(svc.Id), map[string]bool{}
	state.SortSlots(slots)
	for _, slot := range slots {
		t := known(v, newest[slot.Id])
		why := cmp.Or(reason(t), notes.of(t), runtimeNote(v, t, v.Node(t.GetNodeId())))
		switch {
		case slot.Removed, state.Ready(t) && why == "" && !rolledBack[slot.Id],
			t.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE:
		case len(out.Slots) == explained || seen[why]:
			if !state.Ready(t) {
				out.More++ // mostly, all wait for the same
			}
		default:
			out.Slots, seen[why] = append(out.Slots, explainSlot(v, slot, notes, now)), true
		}
	}
	return connect.NewResponse(out), nil
}

func explainSlot(v state.View, slot *api.Slot, notes volumeNotes, now time.Time) *api.SlotExplanation {
	out := &api.SlotExplanation{Id: slot.Id, Tasks: attempts(v, slot), NodeNames: map[string]string{}}
	slices.Reverse(out.Tasks)
	for i, t := range out.Tasks {
		out.Tasks[i] = known(v, t)
		if n := v.Node(t.NodeId); n != nil {
			out.NodeNames[n.Id] = n.Name
		}
	}
	newest := known(v, foremost(slot, v.TasksIn(slot.Id)))
	out.Reason = cmp.Or(reason(newest), notes.of(newest), runtimeNote(v, newest, v.Node(newest.GetNodeId())))
	if state.Wanted(newest) && newest.NodeId == "" {
		out.Nodes = control.Explain(v, newest, now)
	}
	return out
}

// foremost returns the task that stands for a slot, or nil: the newest one, but one that a move has prepared only once
// the others have ended. If the slot has given the newest up, as in a rollback, it is the one that stays.
func foremost(slot *api.Slot, tasks []*api.Task) *api.Task {
	latest := state.Latest(tasks)
	if state.Wanted(latest) {
		return latest
	}
	stays := func(t *api.Task) bool { return state.Wanted(t) && !state.IsStandby(t) && t.Version == slot.Version }
	if i := slices.IndexFunc(tasks, stays); i >= 0 {
		return tasks[i]
	}
	if i := slices.IndexFunc(tasks, state.Wanted); i >= 0 && !state.Live(latest) && state.IsStandby(tasks[i]) {
		return tasks[i]
	}
	return latest
}

// reason returns why the newest task of a slot isn't ready, or "". The slot may have none yet: nil.
func reason(newest *api.Task) string {
	if newest == nil {
		return "it has no task yet"
	}
	return status.Reason(newest)
}

// attempts returns the tasks of a slot, oldest first.
func attempts(v state.View, slot *api.Slot) []*api.Task {
	all := slices.DeleteFunc(v.TasksOf(slot.ServiceId), func(t *api.Task) bool { return t.SlotId != slot.Id })
	slices.SortFunc(all, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return all
}
