package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A node that is up may be unable to observe a task, because its runtime is down or hangs. Its agent only reports that
// if nothing shows that the task runs. A task that has started is then treated like one on a node that is down. One
// that hasn't started stays until another node has room, as it can start as soon as the runtime is back.
//
// An agent reports such trouble in three ways:
//   - Status.UnobservedSince: the task's runtime doesn't answer, and its state is only the last one known.
//   - Status.HostFaultSince: the host keeps the task from starting, for example because its disk is full. An unobserved
//     task that hasn't started has this too.
//   - spec.RuntimeError: the node can't use the runtime for any task.

func hasStarted(t *api.Task) bool { return t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING }

// unknownSince returns since when it is unknown whether a task runs, or the zero time if that is known.
func (s *service) unknownSince(t *api.Task) time.Time {
	if n := s.node(t.NodeId); n.GetStatus() == api.NodeDown {
		return n.StatusSince.AsTime()
	}
	switch {
	case !s.isUnobserved(t) || !state.Live(t):
		return time.Time{}
	case hasStarted(t):
		return t.Status.UnobservedSince.AsTime()
	case state.Wanted(t):
		return time.Time{} // it counts as not running; whyStuck and mayHaveStarted decide if it leaves
	}
	// The task was told to stop before it started. Its agent reports the end at once, unless a call that starts the
	// task is hanging. So for as long as the task stays live after the stop, it may be running.
	return t.StopSince.AsTime()
}

// isReported reports whether a task's status is from its node's current agent. Otherwise it may be from before a
// restart of the host.
func (s *service) isReported(t *api.Task) bool {
	if s.followed.HasReported(t) {
		return true
	}
	if s.node(t.NodeId).GetStatus() == api.NodeUp {
		s.AwaitsNodes = true // plan again when the report arrives
	}
	return false
}

// isReturning reports whether the node of an unreachable task is back, but has yet to say whether the task still runs.
// Callers have ruled out that the node is down.
func (s *service) isReturning(t *api.Task) bool {
	if !t.Unreachable || !state.Live(t) {
		return false
	}
	return s.node(t.NodeId) != nil && !s.isReported(t)
}

// isUnobserved reports whether a task's node is up and can't observe it.
func (s *service) isUnobserved(t *api.Task) bool {
	return t.Status.GetUnobservedSince() != nil && s.node(t.NodeId).GetStatus() == api.NodeUp
}

// whyUnknown returns why it is unknown whether a task runs.
func (s *service) whyUnknown(t *api.Task) *api.Phrase {
	if s.isUnobserved(t) {
		return phrase.OnNode(s.node(t.NodeId).Name, t.Status.Message)
	}
	return phrase.NodeDown(s.node(t.NodeId).Name)
}

// explainUnobserved sets the wait of a task that its node can't observe, unless it is about to leave that node.
func (s *service) explainUnobserved(slot *api.Slot, t *api.Task) {
	if !s.isUnobserved(t) || !state.Wanted(t) {
		return
	}
	wait := &api.Wait{ReasonPhrase: s.whyUnknown(t), Since: t.Status.UnobservedSince}
	if row := s.tyingVolume(slot, t); row != nil {
		wait.ReasonPhrase = phrase.UnobservedWithData(s.node(t.NodeId).Name, row.Name(), t.Status.Message)
	}
	// Any other task leaves through leaveIfStuck, or leaveBrokenRuntime for a job.
	if s.isTied(slot, t) || s.mayHaveStarted(t) {
		s.setWaitOnce(t, wait)
	}
}

// mayHaveStarted reports whether an unobserved task has to be treated as started. That includes the prepared task
// of a job that must not run twice, as the call that hangs may have started it.
func (s *service) mayHaveStarted(t *api.Task) bool {
	if hasStarted(t) {
		return true
	}
	return s.isJob() && t.Status.PreparedAt != nil && s.mustEndFirst(t)
}
