package reconcile

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// converge makes one slot run its version once. It classifies the slot's tasks (classify.go), decides (decide.go), and
// adds the result to the plan.
func (s *service) converge(slot *api.Slot) {
	if slot.Version == "" {
		return // no task starts before the rollout sets a version
	}
	if s.yieldToData(slot) || s.operate(slot) {
		return
	}
	o := s.classify(slot)
	action := nextForSlot(s.slotFacts(slot, o))
	s.noteNodes(slot)
	s.stopSurplus(o)
	switch action {
	case rest:
	case handOver:
		s.handOver(slot, o.current, o.others)
	case takeOver:
		s.takeOver(slot, o)
	case create:
		s.attempt(slot)
	case createHeld:
		s.ahead(slot)
	case createBeside:
		s.surge--
		s.attempt(slot)
	case awaitSurge:
		s.awaitSurge(o.standIn)
	case relocate:
		if t := o.standIn; !s.isUnobserved(t) || !s.explains[t.Id] { // otherwise it waits for its runtime
			s.leaving = append(s.leaving, leaving{slot, t, s.misplaced(t)})
		}
	}
}

// noteNodes records what their nodes mean for the live tasks of a slot: that they are lost, or why they wait there.
func (s *service) noteNodes(slot *api.Slot) {
	for _, t := range s.tasks[slot.Id] {
		switch {
		case !state.Live(t), s.standsBy(t):
		case s.isAbandoned(t):
			s.lose(t)
		default:
			s.awaitNode(slot, t)
			s.awaitRuntime(slot, t)
			s.awaitData(t)
			s.explainKept(t)
			s.explainAstray(t)
		}
	}
}

// stopSurplus stops the tasks that are neither current nor the stand-in, so that a slot has two that are wanted at
// most.
func (s *service) stopSurplus(o occupants) {
	for _, t := range o.needless {
		s.stop(t, phrase.ServesAgain(o.current.Id))
	}
	for _, t := range o.others {
		switch {
		case !state.Wanted(t), t == o.standIn:
		case t.NodeId == "":
			// A rollback or a release came while the task waited for a node. Only the current task's wait is kept
			// up to date, so this one's deadline would pass and fail a later release.
			s.stop(t, phrase.NeverPlaced)
		default:
			s.stop(t, phrase.NeverNeeded)
		}
	}
}

// takeOver retires the predecessors of the current task, and finds that task a node where it can start.
func (s *service) takeOver(slot *api.Slot, o occupants) {
	for _, t := range o.others {
		switch nextForPredecessor(s.predecessorFacts(slot, o, t)) {
		case keep:
		case giveUp:
			s.lose(t)
		case stopNow:
			s.stop(t, phrase.ReplacedBy(o.current.Id))
		case stopIfSpare:
			s.release(t, phrase.ReplacedBy(o.current.Id), false)
		case startOver:
			s.stop(o.current, phrase.NeverPlaced)
			return
		}
	}
	if o.current.NodeId == "" {
		s.pending(slot, o.current)
	}
	s.unstick(slot, o.current)
}

// unstick lets a task leave a host that can't start it, which has a full disk, say. If the task stayed, a rollout would
// fail although the version is good and other nodes could run it.
func (s *service) unstick(slot *api.Slot, t *api.Task) {
	if why := s.stuck(t); why != nil && !s.tied(slot, t) {
		s.leaving = append(s.leaving, leaving{slot, t, why})
	}
}

// ahead creates the slot's next task on hold: it is prepared while its predecessor serves, and
// starts once that has stopped.
func (s *service) ahead(slot *api.Slot) {
	if t := s.next(slot); t != nil {
		t.Hold = true
		s.Changes.Create = append(s.Changes.Create, t)
		s.pending(slot, t)
	}
}

// handOver stops the predecessors of a task that is prepared, or that can't be placed while they
// take its room, and then lets it start.
func (s *service) handOver(slot *api.Slot, next *api.Task, others []*api.Task) {
	if rival := s.rival(next); rival != nil {
		if next.NodeId != "" && (s.away(rival) || rival.SlotId != slot.Id) {
			s.explainOnce(next, s.awaitsEnd(rival))
		}
	} else if len(others) == 0 && s.mayRelease(slot, next) {
		s.change(&api.TaskChange{Id: next.Id, ClearHold: true})
	}
	if next.NodeId == "" {
		s.pending(slot, next)
	}
	if s.unstick(slot, next); s.isUnobserved(next) {
		return // it was prepared, perhaps, but couldn't start now
	}
	lacksRoom := next.NodeId == "" && next.Wait != nil && s.waitFor(slot, next) == nil && !s.awaitsData(slot)
	for _, t := range others {
		isRoom := spec.RuntimeError(s.node(t.NodeId), s.svc.Spec.Task.Runtime) == "" // or nothing could start there
		if next.Status.GetPreparedAt() != nil || lacksRoom && (isRoom || !s.serving(t)) {
			s.release(t, phrase.MakesRoom, false)
		}
	}
}
