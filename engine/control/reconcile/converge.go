package reconcile

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// converge makes one slot run its version once. It classifies the slot's tasks (classify.go, facts.go), decides
// (decide.go), and adds the result to the plan.
func (s *service) converge(slot *api.Slot) {
	if slot.Version == "" {
		s.awaitVersion(slot)
		return
	}
	// Work on the slot's data has precedence: a rollback to a snapshot, or an operation such as a move. The calls may
	// stop tasks, and return true if nothing else may happen in the slot now.
	if s.yieldToDataRollback(slot) || s.followOperation(slot) || s.stopForPause(slot) {
		return
	}
	o := s.classify(slot)
	action := nextForSlot(s.slotFacts(slot, o))
	// The first wait that a plan sets for a task wins, so trouble with its node goes ahead of the action's reasons.
	s.noteNodes(slot)
	s.stopSurplus(o)
	switch action {
	case doNothing:
		return
	case advanceHeld:
		s.advanceHeld(slot, o.current, o.others)
	case advanceCurrent:
		s.advanceCurrent(slot, o)
	case create:
		s.createTask(slot)
	case createHeld:
		s.createHeldTask(slot)
	case createBeside:
		s.budget.extraTasks--
		s.createTask(slot)
	case awaitSurge:
		s.explainMaxSurge(o.incumbent)
	case awaitUpdate:
		s.setWaitOnce(o.incumbent, s.newWait(s.whyUpdateWaits(slot, o.incumbent)))
	case relocate:
		s.evictIncumbent(slot, o.incumbent)
	}
}

// awaitVersion looks after a slot in which no task starts before the rollout sets a version. It may still have tasks,
// if its service was removed and declared again at once. The ones that run keep serving, unless their data is replaced.
func (s *service) awaitVersion(slot *api.Slot) {
	if s.yieldToDataRollback(slot) || s.stopOnOutdatedData(slot.Id) || s.stopForPause(slot) {
		return
	}
	s.noteNodes(slot)
	// The others would wait without a reason, and for ever if the rollout fails.
	for _, t := range s.tasks[slot.Id] {
		if !state.Wanted(t) {
			continue
		}
		if t.NodeId == "" {
			s.stop(t, phrase.NeverPlaced)
		} else if t.Hold {
			s.stop(t, phrase.NeverNeeded)
		}
	}
}

// evictIncumbent has the scheduler look for another node for a task, which is only stopped once there is one.
func (s *service) evictIncumbent(slot *api.Slot, t *api.Task) {
	// Suppose that Docker hangs on a node that is being drained. If noteNodes has found a reason for the task to wait
	// there, such as that it may be running, it stays: nothing could confirm its stop.
	waitsForRuntime := s.isUnobserved(t) && s.hasNewWait[t.Id]
	if !waitsForRuntime {
		s.evictions = append(s.evictions, eviction{slot, t, s.whyMisplaced(t)})
	}
}

// noteNodes records what their nodes mean for the live tasks of a slot: that they are lost, or why they wait there.
func (s *service) noteNodes(slot *api.Slot) {
	for _, t := range s.tasks[slot.Id] {
		if !state.Live(t) || s.isUncommittedStandby(t) { // followOperation looks after a standby
			continue
		}
		if s.isLostForGood(t) {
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

// advanceCurrent retires the predecessors of the current task, and finds that task a node where it can start.
func (s *service) advanceCurrent(slot *api.Slot, o occupants) {
	for _, t := range o.others {
		switch nextForPredecessor(s.predecessorFacts(slot, o, t)) {
		case keep:
			continue
		case giveUp:
			s.giveUpIfLost(t)
		case stopNow:
			s.stop(t, s.whyReplaced(t, o.current))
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
