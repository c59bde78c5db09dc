package reconcile

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Tasks of a node that stops sending heartbeats: in most cases the node is cut
// off or restarts, and its tasks still run. So a successor is started first, and
// the task is given up only once that serves. If the node comes back earlier, the
// task serves again and the successor is canceled. Tasks that can't run on another
// node wait for their own, as do tasks that must not run twice (at_most_one.go).
//
// A task goes through these stages:
//
//  1. It is unreachable once its node has been down for reschedule_after. The plan stores that as Task.unreachable,
//     which takes the task out of rotation.
//  2. It may then be given up (isLost), unless it must not run twice. That alone changes nothing.
//  3. giveUpIfLost ends it. That waits for a successor, unless the task could never serve again (isLostForGood).

// defaultReschedule is how long a node may be down before its tasks are replaced, unless their service sets
// reschedule_after.
const defaultReschedule = 2 * time.Second

// rescheduleAfter returns how long t waits for its node. Tasks that are to stop anyway wait no longer than by default.
func (s *service) rescheduleAfter(t *api.Task) time.Duration {
	if d := s.svc.Spec.GetRescheduleAfter(); d != nil && state.Wanted(t) && !s.svc.Removed {
		return d.AsDuration()
	}
	return defaultReschedule
}

// isUnreachable reports whether a task's node has been down, or unable to observe it, for longer than the service
// waits.
func (s *service) isUnreachable(t *api.Task) bool {
	since := s.unknownSince(t)
	if since.IsZero() {
		return s.isReturning(t) // a task that was unreachable stays so until its node has reported it again
	}
	if until := since.Add(s.rescheduleAfter(t)); s.now.Before(until) {
		s.wakeAt(until)
		// A task that was unreachable already stays so if its node is back without its runtime.
		return t.Unreachable && s.isUnobserved(t)
	}
	return true
}

// updateReachability takes tasks on unreachable nodes out of rotation, and puts them back once their node is up.
func (s *service) updateReachability() {
	for _, t := range s.Tasks {
		if !state.Live(t) {
			continue
		}
		// A task that is stopping is given up instead, unless it must not run twice.
		isAwaited := state.Wanted(t) || s.mustEndFirst(t)
		unreachable := isAwaited && s.isUnreachable(t)
		if unreachable != t.Unreachable {
			// In a change, false leaves the mark as it is, so each direction has its own field.
			s.change(&api.TaskChange{Id: t.Id, Unreachable: unreachable, Reachable: !unreachable})
		}
		if unreachable && s.mustEndFirst(t) {
			s.explainUnprovenEnd(t)
		}
	}
}

// isLost reports whether nobody can stop a task, because its node was removed or is down. A task that
// must not run twice waits for a node that is down.
func (s *service) isLost(t *api.Task) bool {
	if t.NodeId == "" {
		return false
	}
	if s.node(t.NodeId) == nil {
		return true
	}
	return s.isUnreachable(t) && !s.mustEndFirst(t)
}

// giveUpIfLost ends a task that its slot no longer needs, if no agent can confirm its stop.
func (s *service) giveUpIfLost(t *api.Task) {
	if !s.isLost(t) {
		return
	}
	why := phrase.NodeRemoved
	if s.node(t.NodeId) != nil {
		why = s.whyUnknown(t)
	}
	s.change(&api.TaskChange{Id: t.Id, Lost: true, Desired: api.TaskDesired_TASK_DESIRED_STOP, StopReasonPhrase: why})
}

// explainDownNode sets the wait of a task on a node that is down: until when the node is waited for, or
// what ties the task to it.
func (s *service) explainDownNode(slot *api.Slot, t *api.Task) {
	n := s.node(t.NodeId)
	unreachable := s.isUnreachable(t)
	if n.GetStatus() != api.NodeDown || !state.Wanted(t) {
		return
	}
	if !unreachable && s.svc.Spec.GetRescheduleAfter() == nil {
		return // the short default wait gets no explanation
	}
	wait := &api.Wait{ReasonPhrase: phrase.AwaitsNode(n.Name), Since: n.StatusSince}
	if row := s.tyingVolume(slot, t); row != nil {
		wait.ReasonPhrase = phrase.AwaitsVolumeNode(n.Name, row.Name())
		// Once volumes have rows, the reason can also say what the operator can do about the volume.
		if s.view.Cluster().GetVolumesRecorded() {
			wait.ReasonPhrase = place.Lost(s.view, row, phrase.VolumeOnDownNode(row.Id, n.Name))
		}
	}
	if !unreachable {
		wait.Deadline = stamp(n.StatusSince.AsTime().Add(s.rescheduleAfter(t)))
	}
	s.setWaitOnce(t, wait)
}

// isLostForGood reports whether a live task is given up without waiting for a successor: its node was removed, or it is
// stopping on a node that is down. No agent will report its end, so it would block its slot for ever.
func (s *service) isLostForGood(t *api.Task) bool {
	return (!state.Wanted(t) || s.node(t.NodeId) == nil) && s.isLost(t)
}
