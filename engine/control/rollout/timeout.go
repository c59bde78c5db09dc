package rollout

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/internal/span"
)

// healthyTimeout bounds each wait for health, from the start of the container, in addition to the op's duration and
// the health check's start period.
const healthyTimeout = 5 * time.Minute

// readyDeadline returns until when op waits for a task whose timeout has started at from. t is nil if the task doesn't
// exist yet.
func (s *step) readyDeadline(op *api.Op, t *api.Task, from time.Time) time.Time {
	if op.Timeout != nil {
		return from.Add(op.Timeout.AsDuration())
	}
	// The default timeout comes on top of the op's duration.
	if !SkipsWaits(s.rollout) {
		from = s.after(op, from, op.Duration.AsDuration())
	}
	return from.Add(healthyTimeout + s.startPeriod(t))
}

// startPeriod returns the start period of the health check of t, which is nil before the task exists.
func (s *step) startPeriod(t *api.Task) time.Duration {
	// The agent only reports the image's own check if the service declares none.
	check := t.GetStatus().GetImageHealth()
	if check == nil {
		check = s.view.Version(s.svc.Id, s.target()).GetTask().GetHealth()
	}
	return check.GetStartPeriod().AsDuration()
}

// waitsSince returns the earliest time from which the timeouts of a wait's slots run. That is the start of the op,
// except in an operator's rollback, whose failure would bring the bad version back. There the timeouts start again when
// a slot's node changes its status, and whenever a task becomes ready, since tasks without room take turns.
func (s *step) waitsSince(op *api.Op) time.Time {
	since := op.BegunAt.AsTime()
	if !IsRevert(s.rollout) {
		return since
	}
	for _, id := range op.Slots {
		for _, t := range s.view.TasksIn(id) {
			since = span.Later(since, s.view.Node(t.NodeId).GetStatusSince().AsTime())
			if t.Version == s.target() && state.IsServingReachable(t) {
				since = span.Later(since, state.ReadySince(t, s.now))
			}
		}
	}
	return since
}

// timeoutStart returns when the timeout of a task, which may be nil, has started: at its last progress towards running,
// but not before waitsSince.
func (s *step) timeoutStart(op *api.Op, t *api.Task, waitsSince time.Time) time.Time {
	status := t.GetStatus()
	if status.GetStartedAt() == nil { // it may have had to wait for old tasks to stop
		waitsSince = span.Later(waitsSince, op.StopsEnd.AsTime())
	}
	isAssigned := status.GetState() == api.TaskState_TASK_STATE_ASSIGNED
	switch {
	case IsRevert(s.rollout) && isAssigned && status.StateSince.AsTime().After(waitsSince):
		// The task has just got its node, perhaps after ten minutes of waiting for a dependency, which suspends the
		// timeout of a revert. It must not be overdue the moment that this wait ends.
		return status.StateSince.AsTime()
	case status.GetStartedAt() != nil:
		return span.Later(waitsSince, status.StartedAt.AsTime())
	case status.GetPreparedAt() != nil:
		return span.Later(waitsSince, status.PreparedAt.AsTime())
	}
	return waitsSince
}

// isTimeoutSuspended reports whether only the rollout's deadline limits the wait for a task, which may be nil.
func (s *step) isTimeoutSuspended(t *api.Task) bool {
	// In an operator's rollback, a dependency that isn't ready is no reason to return to the bad version.
	if IsRevert(s.rollout) && phrase.IsAboutDependency(t.GetWait().GetReasonPhrase()) {
		return true
	}
	status := t.GetStatus()
	// The task is still pulling its image. How long that takes says nothing about the version.
	return status.GetState() == api.TaskState_TASK_STATE_PREPARING && status.PreparedAt == nil
}
