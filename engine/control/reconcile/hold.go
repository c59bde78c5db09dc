package reconcile

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// advanceHeld carries out a stop-first replacement, over several plans. The held task next gets a node and is prepared
// there, then its predecessors stop, and once they have ended, its hold is cleared so that it starts.
func (s *service) advanceHeld(slot *api.Slot, next *api.Task, predecessors []*api.Task) {
	// Each step checks for itself whether it is due. A task may lose its hold before it has a node.
	s.endHoldIfFree(slot, next, predecessors)
	if next.NodeId == "" {
		s.placeOrWait(slot, next)
	}
	// If its host keeps failing to start it, this asks for another node. It doesn't stop next here.
	s.leaveIfStuck(slot, next)
	if s.isUnobserved(next) {
		return // even if it was prepared, it couldn't start now
	}
	isPrepared := next.Status.GetPreparedAt() != nil
	// A task that only fits in the place of its predecessor is never prepared while that runs.
	lacksRoom := s.lacksOnlyRoom(slot, next)
	for _, t := range predecessors {
		if isPrepared || (lacksRoom && s.isWorthStoppingForRoom(t)) {
			s.stopWithinBounds(t, phrase.MakesRoom)
		}
	}
}

// endHoldIfFree lets a held task start if nothing is in its way any more.
func (s *service) endHoldIfFree(slot *api.Slot, next *api.Task, predecessors []*api.Task) {
	if rival := s.rival(next); rival != nil {
		// Waiting for a reachable predecessor in the same slot is the normal course, and gets no explanation.
		if next.NodeId != "" && (s.isUnreachable(rival) || rival.SlotId != slot.Id) {
			s.setWaitOnce(next, s.endWait(rival))
		}
		return
	}
	if len(predecessors) > 0 {
		return
	}
	if wait := s.writerWait(next); wait != nil {
		s.setWaitOnce(next, wait)
		return
	}
	wait := s.startWait(slot, next)
	if wait == nil {
		s.change(&api.TaskChange{Id: next.Id, ClearHold: true})
	} else if next.NodeId != "" { // otherwise placeOrWait or the scheduler decides its wait
		s.setWaitOnce(next, wait)
	}
}

// writerWait returns the wait of a held task whose data is in use, so that Apply would refuse its start; or nil.
func (s *service) writerWait(t *api.Task) *api.Wait {
	// The slot was created after an operation on its data began, so followOperation hasn't halted it.
	if row := s.view.HaltingVolume(t); row != nil {
		return s.commitWait(row)
	}
	if other := s.view.OtherWriter(t, t.NodeId); other != nil && t.NodeId != "" {
		s.AwaitsWriter = true // the writer may belong to another service, so plan again when any task has ended
		return s.newWait(phrase.VolumeInUse(other.Task.Id, other.Data))
	}
	return nil
}

// startWait returns a wait that a held task has skipped in order to be prepared early, if it still applies; or nil.
// Each held task skips the wait for a snapshot, and the standby of an operation skips all, as for its dependencies.
func (s *service) startWait(slot *api.Slot, t *api.Task) *api.Wait {
	if wait := s.volumeSnapshotWait(t); wait != nil {
		return wait
	}
	if wait := s.commonStopWait(t); wait != nil {
		return wait
	}
	if wait := s.pauseWait(); wait != nil {
		return wait
	}
	isPlacedStandby := t.Operation != "" && t.NodeId != ""
	if !isPlacedStandby {
		return nil
	}
	wait := s.waitFor(slot, t)
	if wait != nil {
		wait.Deadline = nil // the task was created long before it began to wait; its operation has a deadline
	}
	return wait
}

// lacksOnlyRoom reports whether a task has been waiting for a node, and waits for nothing else. A task without a wait
// is new, and the scheduler has yet to try it.
func (s *service) lacksOnlyRoom(slot *api.Slot, t *api.Task) bool {
	if t.NodeId != "" || t.Wait == nil {
		return false
	}
	return s.waitFor(slot, t) == nil && !s.awaitsData(slot)
}

// isWorthStoppingForRoom reports whether a successor could use a task's room, or nothing is lost by stopping the task.
func (s *service) isWorthStoppingForRoom(t *api.Task) bool {
	canStartThere := presence.Check(s.view, t.NodeId, presence.ToStart(s.svc.Spec)) == nil
	return canStartThere || !s.isServing(t)
}
