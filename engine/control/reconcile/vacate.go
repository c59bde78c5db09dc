package reconcile

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// vacate removes a slot that the service no longer wants, stops its tasks, and deletes them once all have ended. The
// slot's row stays, so that ids of tasks are never reused while the service exists.
func (s *service) vacate(slot *api.Slot) {
	mustStop := s.mustVacateNow(slot)
	allEnded := true
	for _, t := range s.tasks[slot.Id] {
		if !state.Live(t) {
			continue
		}
		allEnded = false
		switch {
		case s.isLost(t): // its node was removed or is unreachable, so no agent would report its end
			s.giveUpIfLost(t)
		case s.isSpare[t.Id]:
			s.setWaitOnce(t, s.newWait(phrase.Spare))
		case mustStop || s.holdsUpNewMode(t):
			s.stopRegardless(t, phrase.SlotUnwanted)
		default:
			s.stopWithinBounds(t, phrase.SlotUnwanted)
		}
	}
	if !state.SlotRoleOf(slot).IsRemoved() {
		removed := proto.CloneOf(slot)
		removed.Removed = true
		// A removed slot no longer belongs to a surge.
		removed.Group = ""
		s.Changes.PutSlots = append(s.Changes.PutSlots, removed)
	}
	if !allEnded {
		return
	}
	for _, t := range s.tasks[slot.Id] {
		s.Changes.DeleteTasks = append(s.Changes.DeleteTasks, t.Id)
	}
	// The only row that is deleted is a global service's slot on a node that was removed.
	if s.isGlobal() && s.view.NodeNamed(state.SlotNode(slot)) == nil {
		s.Changes.DeleteSlots = append(s.Changes.DeleteSlots, slot.Id)
	}
}

// mustVacateNow reports whether the tasks of an unwanted slot stop whatever min_available says.
func (s *service) mustVacateNow(slot *api.Slot) bool {
	if s.isJob() {
		return true // its tasks serve nobody
	}
	if s.isGlobal() {
		n := s.view.NodeNamed(state.SlotNode(slot))
		return n == nil || !s.wantsSlotOn(n) // the node may not run the service any more
	}
	// Both tests are about twins, such as web.2+. An adopted twin is only vacated once it has stopped serving, or
	// its slot has taken over (see standsIn).
	return s.mustReleaseData(slot) || s.isAdopted(slot)
}

// holdsUpNewMode detects a deadlock after a service's mode has changed, such as from global to replicated. A new task
// waits for the volume of the old task t, and t waits until enough tasks serve for min_available. That never happens if
// all the tasks that don't serve are waiting for volumes.
func (s *service) holdsUpNewMode(t *api.Task) bool {
	// A task that is starting in a skipped slot isn't among s.Tasks, but can still make progress.
	if s.skipped.unready > 0 || !s.view.HasFormerMode(t) {
		return false
	}
	isAwaited := false
	for _, other := range s.Tasks {
		if !state.Live(other) || s.isServing(other) {
			continue
		}
		writer := s.awaitedWriter(other)
		if !state.Live(writer) {
			return false // this task can still make progress
		}
		if writer.Id == t.Id {
			isAwaited = true
		}
	}
	return isAwaited
}

// awaitedWriter returns the task whose volume t is waiting for, or nil.
func (s *service) awaitedWriter(t *api.Task) *api.Task {
	// Only the task's wait records the writer: its id is the first argument of phrase.VolumeInUse.
	why := t.Wait.GetReasonPhrase()
	if why.GetCode() != phrase.VolumeInUse("", "").Code {
		return nil
	}
	return s.view.Task(why.Args[0])
}
