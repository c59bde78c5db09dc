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

// maxExplainedSlots is the maximum number of slots of a service that one answer explains.
const maxExplainedSlots = 3

// Explain returns why a service, a slot or a task doesn't run.
func (s *Server) Explain(
	_ context.Context, r *connect.Request[api.ExplainRequest],
) (*connect.Response[api.Explanation], error) {
	v, now := s.Store.View(), time.Now()
	svc, slot, err := findExplained(v, r.Msg.Id)
	if err != nil {
		return nil, err
	}
	out := &api.Explanation{
		Service: svc.Id, Status: serviceStatus(v, svc, now), Dependencies: reconcile.Dependencies(v, svc, now),
	}
	out.Advice = adviceFor(v, svc, out, now)
	notes := volumeNotesOf(v, v.VolumesOf(svc.Stack))
	if slot != nil {
		out.Slots = append(out.Slots, explainSlot(v, slot, notes, now))
	} else {
		out.Slots, out.More = explainProblemSlots(v, svc, out.Status, notes, now)
	}
	return connect.NewResponse(out), nil
}

// findExplained returns the service that an id belongs to and, if the id names a slot or a task, that slot.
func findExplained(v state.View, id string) (*api.Service, *api.Slot, error) {
	slot := v.Slot(id)
	serviceID := cmp.Or(slot.GetServiceId(), id)
	if strings.Contains(id, "#") { // a task, such as shop/web.1#3
		t := v.Task(id)
		if t == nil {
			return nil, nil, notFound(v, "task", id)
		}
		serviceID = t.ServiceId
		slot = v.Slot(t.SlotId) // nil for the console of a service without replicas
	}
	svc := v.Service(serviceID)
	if svc == nil {
		return nil, nil, notFound(v, "service", id)
	}
	return svc, slot, nil
}

// adviceFor returns what an operator can do about a service, given its status and dependencies, or "".
func adviceFor(v state.View, svc *api.Service, e *api.Explanation, now time.Time) string {
	if advice := e.Status.NextStart.GetAdvice(); advice != "" {
		return advice
	}
	if advice := control.Advice(v, svc, now); advice != "" {
		return advice
	}
	if e.Status.Ready >= e.Status.Want {
		return ""
	}
	for _, d := range e.Dependencies {
		if d.Missing != "" {
			return "see `orch explain " + spec.ServiceID(svc.Stack, d.Service) + "`"
		}
	}
	return ""
}

// explainProblemSlots explains the slots of a service that have a problem. Usually all of them wait for the same thing,
// so it only explains the first slot with each reason, and counts the others that aren't ready.
func explainProblemSlots(
	v state.View, svc *api.Service, summary *api.ServiceStatus, notes volumeNotes, now time.Time,
) (explained []*api.SlotExplanation, moreUnready uint32) {
	taskOf := map[string]*api.Task{}   // by slot
	wasRolledBack := map[string]bool{} // by slot
	for slot, tasks := range v.SlotTasks(svc.Id) {
		taskOf[slot.Id] = representativeTask(slot, tasks)
		// Say web.1#4 had the new version and failed, and web.1#3 runs on. Then the older task stands for the slot.
		wasRolledBack[slot.Id] = summary.Failed && taskOf[slot.Id] != state.Latest(tasks)
	}
	slots := v.SlotsOf(svc.Id)
	state.SortSlots(slots)
	isExplained := map[string]bool{} // by reason
	for _, slot := range slots {
		t := withReachability(v, taskOf[slot.Id])
		if state.SlotRoleOf(slot).IsRemoved() || t.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE {
			continue // it isn't meant to run any more
		}
		why := problemOf(v, t, notes)
		// A slot that was rolled back is fine again, but its attempts show why the rollout has failed.
		isFine := state.Ready(t) && why == ""
		if isFine && !wasRolledBack[slot.Id] {
			continue
		}
		if len(explained) < maxExplainedSlots && !isExplained[why] {
			isExplained[why] = true
			explained = append(explained, explainSlot(v, slot, notes, now))
		} else if !state.Ready(t) {
			moreUnready++
		}
	}
	return explained, moreUnready
}

// problemOf returns why a task, which may be nil, isn't ready, or else a note on its volumes or its runtime, or "".
func problemOf(v state.View, t *api.Task, notes volumeNotes) string {
	return cmp.Or(whyNotReady(t), notes.of(t), runtimeNote(v, t, v.Node(t.GetNodeId())))
}

// explainSlot returns a slot's attempts, newest first, and the problem of the task that stands for it.
func explainSlot(v state.View, slot *api.Slot, notes volumeNotes, now time.Time) *api.SlotExplanation {
	out := &api.SlotExplanation{Id: slot.Id, Tasks: attempts(v, slot), NodeNames: map[string]string{}}
	slices.Reverse(out.Tasks)
	for i, t := range out.Tasks {
		out.Tasks[i] = withReachability(v, t)
		if n := v.Node(t.NodeId); n != nil {
			out.NodeNames[n.Id] = n.Name
		}
	}
	shown := withReachability(v, representativeTask(slot, v.TasksIn(slot.Id)))
	out.Reason = problemOf(v, shown, notes)
	if state.Wanted(shown) && shown.NodeId == "" { // it waits for a node, so say why each one doesn't fit
		out.Nodes = control.Explain(v, shown, now)
	}
	return out
}

// representativeTask returns the task that stands for a slot, which is usually its latest one, or nil. A task is live
// until it has ended, and wanted until it is told to stop. A standby is held back until an operation on its volume lets
// it start.
func representativeTask(slot *api.Slot, tasks []*api.Task) *api.Task {
	latest := state.Latest(tasks)
	if state.Wanted(latest) {
		return latest
	}
	// The slot has given its latest task up, as in a rollback. Then the task that stays stands for it.
	stays := func(t *api.Task) bool { return state.Wanted(t) && !state.IsStandby(t) && t.Version == slot.Version }
	if i := slices.IndexFunc(tasks, stays); i >= 0 {
		return tasks[i]
	}
	if state.Live(latest) {
		return latest // it is still stopping
	}
	// A task that the move of a volume has prepared only stands for the slot once the latest one has ended.
	if i := slices.IndexFunc(tasks, state.Wanted); i >= 0 && state.IsStandby(tasks[i]) {
		return tasks[i]
	}
	return latest
}

// whyNotReady returns why the task that stands for a slot isn't ready, or "". t is nil if the slot has none yet.
func whyNotReady(t *api.Task) string {
	if t == nil {
		return "it has no task yet"
	}
	return status.Reason(t)
}

// attempts returns the tasks of a slot, oldest first.
func attempts(v state.View, slot *api.Slot) []*api.Task {
	all := filter(v.TasksOf(slot.ServiceId), func(t *api.Task) bool { return t.SlotId == slot.Id })
	slices.SortFunc(all, func(a, b *api.Task) int { return cmp.Compare(a.Attempt, b.Attempt) })
	return all
}
