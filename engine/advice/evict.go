package advice

import (
	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
)

// evict gives the tasks without data on a drained node their successors on other nodes, as the control loop would. It
// does that at once, so the volumes only get the room that is left.
func (t *Trial) evict(n *api.Node) error {
	var requests []schedule.Request
	for _, task := range t.view.TasksOn(n.Id) {
		if !t.needsRoomElsewhere(task) {
			continue
		}
		svc := t.view.Service(task.ServiceId)
		stack := t.view.Release(svc.Stack, svc.Release).GetSpec()
		requests = append(requests, schedule.NewRequest(t.view, stack, svc, t.successorOf(task), t.now))
	}
	changes := &api.Changes{}
	for i, d := range schedule.Place(t.view, requests) {
		if d.Node != "" { // otherwise the task stays, and has its own finding
			requests[i].Task.NodeId = d.Node
			changes.Create = append(changes.Create, requests[i].Task)
		}
	}
	if len(changes.Create) == 0 {
		return nil
	}
	return t.apply(&api.Command{Kind: &api.Command_Changes{Changes: changes}})
}

// needsRoomElsewhere reports whether a drain has yet to replace a task by one that reserves room on any other node.
func (t Trial) needsRoomElsewhere(task *api.Task) bool {
	spec := t.view.Service(task.ServiceId).GetSpec()
	if !state.Wanted(task) || spec.GetMode() != api.ModeReplicated {
		return false
	}
	if !schedule.TakesRoom(t.view.Version(task.ServiceId, task.Version).GetTask()) {
		return false
	}
	isTied := len(t.view.TaskData(task)) > 0 || spec.Placement.GetNear() != ""
	hasSuccessor := state.Latest(t.view.TasksIn(task.SlotId)).Id != task.Id
	return !isTied && !hasSuccessor
}

// successorOf returns the next task of a task's slot, without a node.
func (t Trial) successorOf(task *api.Task) *api.Task {
	attempt := t.view.Slot(task.SlotId).GetAttempts() + 1
	id := state.TaskID(task.SlotId, attempt)
	return &api.Task{
		Id: id, ServiceId: task.ServiceId, SlotId: task.SlotId, Attempt: attempt, Version: task.Version,
		Desired: api.TaskDesired_TASK_DESIRED_RUN,
		Status:  &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_ASSIGNED},
	}
}
