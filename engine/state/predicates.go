package state

import (
	"cmp"
	"slices"

	"orch/engine/api"
)

// The predicates on which decisions and reports agree. Where a package needs
// another meaning, it starts from one of these, and a comment has the reason.

// Live reports whether a task hasn't ended: it runs, or will. It is false for nil.
func Live(t *api.Task) bool { return t != nil && !Ended(t.Status.GetState()) }

// Wanted reports whether a task is live and not being stopped, so that it counts for its slot.
func Wanted(t *api.Task) bool { return Live(t) && t.Desired != api.TaskDesired_TASK_DESIRED_STOP }

// MayRun reports whether a task runs, or its node is free to start it. It is false for nil.
func MayRun(t *api.Task) bool { return Live(t) && t.NodeId != "" && !t.Hold }

// hasStarted reports whether a task runs or has run.
func hasStarted(s *api.TaskStatus) bool {
	if s.GetStartedAt() != nil {
		return true
	}
	// A task may reach the later states, such as failed, without ever starting.
	return s.GetState() >= api.TaskState_TASK_STATE_STARTING && s.GetState() <= api.TaskState_TASK_STATE_COMPLETE
}

// Runs reports whether a task has started and isn't being stopped. An operation prepares a successor for such a task.
func Runs(t *api.Task) bool {
	return Wanted(t) && t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING
}

// Ready reports whether a task runs and is healthy. It may be stopping or draining, and its node may
// be unreachable.
func Ready(t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_RUNNING && t.Status.Ready
}

// Serving reports whether a task is ready and not being stopped. It still is if its node is
// unreachable: RotationOf returns whether it gets new connections.
func Serving(t *api.Task) bool { return ServingLevelOf(t, nil) >= ServingAsLastReported }

// IsRegular reports whether a slot is one that its service wants: it is neither removed nor part of a surge. It is
// false for nil.
func IsRegular(slot *api.Slot) bool { return SlotRoleOf(slot) == SlotRegular }

// Settled reports whether a service has no rollout that is under way, waits for an operator or has
// failed.
func (v View) Settled(svc *api.Service) bool {
	r := v.Rollout(svc.RolloutId)
	if r == nil {
		return true
	}
	return r.Outcome == api.OutcomeSucceeded || r.Outcome == api.OutcomeRolledBack || r.Outcome == api.OutcomeSuperseded
}

// CompareSlots orders keys or ids of one service's slots by number, "web.2" before "web.10".
func CompareSlots(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }

// SortSlots sorts slots by their keys, in the order of CompareSlots.
func SortSlots(slots []*api.Slot) {
	slices.SortFunc(slots, func(a, b *api.Slot) int { return CompareSlots(a.Key, b.Key) })
}

// Probed returns the version of a service whose traffic a probe measures. That is the version which the service runs or
// is being updated to. With before, it is the version that the newest rollout started from, for a comparison. After a
// rollback, it is always that old version, because the new one gets no requests.
func (v View) Probed(svc *api.Service, before bool) string {
	r := v.Rollout(svc.GetRolloutId())
	if r != nil && (before || r.Phase == api.PhaseRollback) {
		return r.FromVersion
	}
	return svc.GetVersion()
}

// ShouldMove reports whether a task should run on another node. It is false for nil.
func ShouldMove(t *api.Task) bool { return t.GetMove() != "" || t.GetMovePhrase() != nil }

// Ended reports whether a task in this state will never run again.
func Ended(s api.TaskState) bool { return s >= api.TaskState_TASK_STATE_COMPLETE }

// hasCompleted reports whether a task has exited successfully. It is false for nil.
func hasCompleted(t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE
}

// restartsAfterSuccess reports whether a service replaces a task that has completed.
func restartsAfterSuccess(svc *api.Service) bool {
	condition := svc.Spec.GetRestart().GetCondition()
	return condition != api.RestartOnFailure && condition != api.RestartNone
}
