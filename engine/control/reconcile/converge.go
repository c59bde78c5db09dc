package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The live tasks of a slot have these roles (see occupants):
//
//   - The current task is the one that the slot keeps. It may not have started yet.
//   - The others, its predecessors, are to be replaced or are stopping.
//   - The incumbent is the one of the others that runs until the current task takes over.
//   - Needless tasks were meant to replace the current one, which now serves again.

// converge makes one slot run its version once. It classifies the slot's tasks (classify.go), decides (decide.go), and
// adds the result to the plan.
func (s *service) converge(slot *api.Slot) {
	if slot.Version == "" {
		return // no task starts before the rollout sets a version
	}
	// Work on the slot's data has precedence: a rollback to a snapshot, or an operation such as a move. Both calls may
	// stop tasks, and return true if nothing else may happen in the slot now.
	if s.yieldToData(slot) || s.followOperation(slot) {
		return
	}
	o := s.classify(slot)
	action := nextForSlot(s.slotFacts(slot, o))
	// The first wait that a plan sets for a task wins, so trouble with its node goes ahead of the action's reasons.
	s.noteNodes(slot)
	s.stopSurplus(o)
	switch action {
	case rest:
		return
	case handOver:
		s.handOver(slot, o.current, o.others)
	case takeOver:
		s.takeOver(slot, o)
	case create:
		s.createTask(slot)
	case createHeld:
		s.createHeldTask(slot)
	case createBeside:
		s.surgeRoom--
		s.createTask(slot)
	case awaitSurge:
		s.explainMaxSurge(o.incumbent)
	case relocate:
		t := o.incumbent
		// A task is unobserved if its node is up, but its runtime doesn't answer. noteNodes has given it a wait if it
		// is tied to that node or may have started there. It then stays, as nothing could confirm its stop.
		if s.isUnobserved(t) && s.hasNewWait[t.Id] {
			return
		}
		// planMoves has the scheduler look for another node before the task is stopped.
		s.evictions = append(s.evictions, eviction{slot, t, s.whyMisplaced(t)})
	}
}

// noteNodes records what their nodes mean for the live tasks of a slot: that they are lost, or why they wait there.
func (s *service) noteNodes(slot *api.Slot) {
	for _, t := range s.tasks[slot.Id] {
		if !state.Live(t) || s.standsBy(t) { // followOperation looks after a standby
			continue
		}
		if s.isAbandoned(t) { // its node was removed, or it is stopping on a node that is down
			s.giveUpIfLost(t)
			continue
		}
		s.explainDownNode(slot, t)
		s.explainUnobserved(slot, t)
		s.explainBlockedByVolume(t)
		s.explainHeldByVolume(t)
		s.explainApartFromAnchor(t)
	}
}

// stopSurplus stops the tasks that are neither current nor the incumbent, so that a slot has two that are wanted at
// most.
func (s *service) stopSurplus(o occupants) {
	for _, t := range o.needless {
		s.stop(t, phrase.ServesAgain(o.current.Id))
	}
	for _, t := range o.others {
		if !state.Wanted(t) || t == o.incumbent {
			continue
		}
		if t.NodeId == "" {
			// A rollback or a release came while the task waited for a node. Only the current task's wait is kept
			// up to date, so this one's deadline would pass and fail a later release.
			s.stop(t, phrase.NeverPlaced)
		} else {
			s.stop(t, phrase.NeverNeeded)
		}
	}
}

// takeOver retires the predecessors of the current task, and finds that task a node where it can start.
func (s *service) takeOver(slot *api.Slot, o occupants) {
	for _, t := range o.others {
		switch nextForPredecessor(s.predecessorFacts(slot, o, t)) {
		case keep:
			continue
		case giveUp:
			s.giveUpIfLost(t)
		case stopNow:
			s.stop(t, phrase.ReplacedBy(o.current.Id))
		case stopIfSpare:
			s.stopWithinBounds(t, phrase.ReplacedBy(o.current.Id))
		case startOver:
			s.stop(o.current, phrase.NeverPlaced) // a later plan finds no current task, and replaces t stop-first
			return
		}
	}
	if o.current.NodeId == "" {
		s.placeOrWait(slot, o.current)
	}
	s.leaveIfStuck(slot, o.current)
}

// handOver carries out a stop-first replacement, over several plans. The held task next gets a node and is prepared
// there, then its predecessors stop, and once they have ended, its hold is cleared so that it starts.
func (s *service) handOver(slot *api.Slot, next *api.Task, predecessors []*api.Task) {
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
	// A rival must end before next starts, and may be in another slot. It is a task of the slot's twin or, with
	// at_most_one, any task of the service that may still run.
	if rival := s.rival(next); rival != nil {
		// Waiting for a reachable predecessor in the same slot is the normal course, and gets no explanation.
		if next.NodeId != "" && (s.isAway(rival) || rival.SlotId != slot.Id) {
			s.setWaitOnce(next, s.endWait(rival))
		}
		return
	}
	if len(predecessors) == 0 && s.mayEndHold(slot, next) {
		s.change(&api.TaskChange{Id: next.Id, ClearHold: true})
	}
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
	canStartThere := spec.RuntimeError(s.node(t.NodeId), s.svc.Spec.Task.Runtime) == ""
	return canStartThere || !s.isServing(t)
}
