package api

import (
	"cmp"
	"strings"
)

// Summarize returns the summary of a task, given the names of its node and its image.
func Summarize(t *Task, node, image string) *TaskSummary {
	status, id := t.Status, t.Status.GetRuntimeId()
	s := &TaskSummary{
		Id: t.Id, State: StateName(status.GetState()), Ready: status.GetReady(), Node: node, Image: image,
		Since: cmp.Or(t.Wait.GetSince(), status.GetStateSince()), Reason: TaskReason(t), Deadline: t.Wait.GetDeadline(),
		Version: t.Version, Address: status.GetAddress(), RuntimeId: id[:min(len(id), 12)],
		Roles: status.GetRoles(),
	}
	if t.Unreachable {
		s.State = "unreachable"
	}
	if status.GetState() < TaskState_TASK_STATE_COMPLETE {
		s.Sidecars = status.GetSidecars()
	}
	return s
}

// TaskReason returns what a task waits for, or why it has ended.
func TaskReason(t *Task) string {
	switch {
	case t.Console != nil && t.Desired != TaskDesired_TASK_DESIRED_STOP:
		return "console of operator " + t.Console.Operator
	case t.Status.GetReady() && (t.Wait == nil || !t.Unreachable && t.Desired != TaskDesired_TASK_DESIRED_STOP):
		return t.Note
	case t.Wait != nil && t.Status.GetState() != TaskState_TASK_STATE_STOPPED:
		return t.Wait.Reason
	case t.Hold && t.Operation == "":
		return strings.TrimSuffix("starts once the task before it has stopped: "+t.HoldWhy, ": ")
	case t.Status.GetMessage() != "":
		return Failure(t)
	}
	return t.StopReason
}
