package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// Nothing in this file changes a task. A question whose answer expires (isUnreachable, inRotation) only notes when to
// plan again.
//
// For example, during a start-first update of web.1, the new task web.1#2 is current. The old task web.1#1 is among the
// others, and is the incumbent. Before web.1#2 is created, the slot has an incumbent, but no current task.

// occupants are the live tasks of a slot, by their role.
type occupants struct {
	current   *api.Task   // the task that the slot keeps, or nil if it needs a new one
	others    []*api.Task // tasks that are to be replaced, or are stopping
	incumbent *api.Task   // the one of others that runs until current takes over, or nil
	// needless are the successors that current had while it didn't serve. For example, its node was down and has
	// come back before they were ready: stopping them is cheaper than finishing the replacement.
	needless []*api.Task
}

// classify sorts the live tasks of a slot by their role, going from the oldest to the newest.
func (s *service) classify(slot *api.Slot) occupants {
	var o occupants
	for _, t := range s.tasks[slot.Id] {
		if !s.occupiesSlot(t) {
			continue
		}
		switch {
		case !s.mayStay(slot, t):
			o.others = append(o.others, t)
		case o.current == nil:
			o.current = t
		case s.isServing(o.current) && !s.isServing(t):
			// Two tasks may stay, for example because a drain was taken back while the successor was starting.
			// The newer one usually wins, but here that would replace a task that serves with one that may never.
			o.others = append(o.others, t)
		default:
			o.others = append(o.others, o.current)
			o.current = t
		}
	}
	if o.current != nil && s.isServing(o.current) {
		o.others, o.needless = s.splitNeedless(o.current, o.others)
	}
	o.incumbent = s.chooseIncumbent(o.others)
	return o
}

// occupiesSlot reports whether a slot has to take a task into account before it starts another one.
func (s *service) occupiesSlot(t *api.Task) bool {
	if !state.Live(t) || s.isUncommittedStandby(t) || s.isLostForGood(t) {
		return false
	}
	// The slot goes on as if a lingering task had ended, unless two of the slot's tasks may not run together.
	return !state.IsLingering(t) || s.forbidsOverlap(s.slot[t.SlotId])
}

// mayStay reports whether nothing calls for replacing t.
func (s *service) mayStay(slot *api.Slot, t *api.Task) bool {
	if !state.Wanted(t) || !matchesSlot(t, slot) {
		return false
	}
	if s.whyMisplaced(t) != nil || s.isUnreachable(t) {
		return false
	}
	// A task that was asked to move for a better balance stays until it has a successor, and again if that fails.
	return !state.ShouldMove(t) || t == s.newestWellPlaced(slot)
}

// newestWellPlaced returns the newest task of a slot that is wanted, up to date and on a suitable node, or nil. A task
// without a node is left over from a drain, and might only fit in the place of the task that serves.
func (s *service) newestWellPlaced(slot *api.Slot) *api.Task {
	for _, t := range slices.Backward(s.tasks[slot.Id]) {
		isCandidate := state.Wanted(t) && matchesSlot(t, slot) && t.NodeId != ""
		if isCandidate && s.whyMisplaced(t) == nil {
			return t
		}
	}
	return nil
}

// splitNeedless separates from others the successors of a task that serves again. It reuses others for rest.
func (s *service) splitNeedless(current *api.Task, others []*api.Task) (rest, needless []*api.Task) {
	rest = others[:0]
	for _, t := range others {
		isSuccessor := t.Version == current.Version && t.Attempt > current.Attempt
		if isSuccessor && state.Wanted(t) && !s.isServing(t) {
			needless = append(needless, t)
		} else {
			rest = append(rest, t)
		}
	}
	return rest, needless
}

// chooseIncumbent returns which of a slot's older tasks stays until a newer one serves, or nil.
func (s *service) chooseIncumbent(tasks []*api.Task) *api.Task {
	var best *api.Task
	for _, t := range tasks {
		// A task without a node can't stay: nobody would place it, or keep its wait up to date.
		if !state.Wanted(t) || t.NodeId == "" {
			continue
		}
		if best == nil || s.isBetterIncumbent(t, best) {
			best = t
		}
	}
	return best
}

// isBetterIncumbent prefers the task that serves, and otherwise the one that has advanced further.
func (s *service) isBetterIncumbent(t, other *api.Task) bool {
	if s.isServing(t) != s.isServing(other) {
		return s.isServing(t)
	}
	return t.Status.GetState() > other.Status.GetState()
}
