package api

import (
	"cmp"
	"strings"
)

// Summarize returns the summary of a task, given the names of its node and its image.
func Summarize(t *Task, node, image string) *TaskSummary {
	status := t.Status
	id := status.GetRuntimeId()
	s := &TaskSummary{
		Id: t.Id, State: StateName(status.GetState()), Ready: status.GetReady(), Node: node, Image: image,
		Since: cmp.Or(t.Wait.GetSince(), status.GetStateSince()), Reason: TaskReason(t), Deadline: t.Wait.GetDeadline(),
		Version: t.Version, Address: status.GetAddress(), RuntimeId: id[:min(len(id), 12)],
		Roles: status.GetRoles(),
	}
	if t.Unreachable {
		s.State = "unreachable"
	}
	if status.GetState() < TaskState_TASK_STATE_COMPLETE { // the task hasn't ended
		s.Sidecars = status.GetSidecars()
	}
	return s
}

// TaskReason returns what a task waits for, or why it has ended.
func TaskReason(t *Task) string {
	isStopping := t.Desired == TaskDesired_TASK_DESIRED_STOP
	// A task may be ready while it drains, or while its node is unreachable. Without its wait, it would look like any
	// other.
	waitsDespiteReady := t.Wait != nil && (isStopping || t.Unreachable)
	// A held task that is given up never starts, and one that its host can't prepare doesn't wait for another task.
	canStart := !isStopping && t.Status.GetHostFaultSince() == nil
	awaitsPredecessor := t.Hold && t.Operation == "" && canStart
	switch {
	case t.Status.GetIgnoredStopSignal() && t.StopReason != "":
		return t.StopReason + "; " + t.Status.Message
	case t.Console != nil && !isStopping:
		return "console of operator " + t.Console.Operator
	case t.Status.GetReady() && !waitsDespiteReady:
		return t.Note
	case t.Wait != nil && t.Status.GetState() != TaskState_TASK_STATE_STOPPED:
		return t.Wait.Reason
	case awaitsPredecessor:
		return strings.TrimSuffix("starts once the task before it has stopped: "+t.HoldWhy, ": ")
	case t.Status.GetMessage() != "":
		return Failure(t)
	}
	return t.StopReason
}
