package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Nothing in this file changes a task. A question whose answer expires (isAway, inRotation) only notes when to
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

// classify sorts the live tasks of a slot by their role, going from the oldest to the newest. The result is only valid
// until the next call, as all slots share one buffer to save allocations.
func (s *service) classify(slot *api.Slot) occupants {
	o := occupants{others: s.othersBuffer[:0]}
	newest := s.newestCandidate(slot)
	for _, t := range s.tasks[slot.Id] {
		if !s.occupiesSlot(t) {
			continue
		}
		switch {
		case !s.mayStay(slot, t, newest):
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
	s.othersBuffer = o.others
	if o.current != nil && s.isServing(o.current) {
		o.others, o.needless = s.splitNeedless(o.current, o.others)
	}
	o.incumbent = s.chooseIncumbent(o.others)
	return o
}

// occupiesSlot reports whether a slot has to take a task into account before it starts another one.
func (s *service) occupiesSlot(t *api.Task) bool {
	// A task stands by if it was prepared for an operation on volumes, such as a move, that isn't committed.
	if !state.Live(t) || s.standsBy(t) || s.isAbandoned(t) {
		return false
	}
	// A task lingers if it was scaled away and is still draining after its drain time. Its slot goes on as if it had
	// ended, unless two of the slot's tasks may not run together.
	return !state.IsLingering(t) || s.isStopFirst(s.slot[t.SlotId], nil)
}

// isAbandoned reports whether a live task is given up without waiting for a successor: its node was removed, or it is
// stopping on a node that is down. No agent will report its end, so it would block its slot for ever.
func (s *service) isAbandoned(t *api.Task) bool {
	return (!state.Wanted(t) || s.node(t.NodeId) == nil) && s.isLost(t)
}

// mayStay reports whether nothing calls for replacing t. A candidate is a task that is wanted, up to date and on a
// suitable node. A task that was asked to move for a better balance stays until there is a newer candidate. If that one
// fails, t is the newest candidate again, and keeps running.
func (s *service) mayStay(slot *api.Slot, t, newestCandidate *api.Task) bool {
	if !state.Wanted(t) || !matchesSlot(t, slot) {
		return false
	}
	if s.whyMisplaced(t) != nil || s.isAway(t) {
		return false
	}
	return !state.ShouldMove(t) || t == newestCandidate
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

// slotFacts returns what nextForSlot has to know about a slot.
func (s *service) slotFacts(slot *api.Slot, o occupants) slotFacts {
	facts := slotFacts{
		hasCurrent: o.current != nil,
		held:       o.current.GetHold(),
		others:     len(o.others),
		mayOverlap: s.mayOverlap(slot, o.others),
	}
	// The other facts only decide how to create the successor of an incumbent.
	if o.current != nil || o.incumbent == nil {
		return facts
	}
	facts.hasIncumbent = true
	facts.upToDate = matchesSlot(o.incumbent, slot)
	facts.away = s.isAway(o.incumbent)
	// The slot waits for its node if it can run nowhere else (isTied), or must never run twice (isIrreplaceable).
	facts.tied = facts.away && (s.isTied(slot, o.incumbent) || s.isIrreplaceable(o.incumbent))
	facts.stopFirst = s.isStopFirst(slot, o.others)
	facts.maySurge = s.surgeRoom > 0
	return facts
}

// mayOverlap reports whether a slot's only other task was scaled away by autoscale, and a new one may start beside it,
// as when a request wakes a service whose last task is still draining. This covers the time before that task lingers.
// From then on, occupiesSlot ignores it.
func (s *service) mayOverlap(slot *api.Slot, others []*api.Task) bool {
	if s.svc.Spec.Autoscale == nil || len(others) != 1 {
		return false
	}
	if s.surgeRoom <= 0 || s.isStopFirst(slot, others) {
		return false
	}
	// vacate gives this reason to the tasks of a slot that is scaled away.
	return phrase.Same(others[0].StopReasonPhrase, phrase.SlotUnwanted)
}

// predecessorFacts returns what nextForPredecessor has to know about t, one of o.others. o.current must not be nil.
func (s *service) predecessorFacts(slot *api.Slot, o occupants, t *api.Task) predecessorFacts {
	replaced := s.inRotation(o.current)
	return predecessorFacts{
		replaced:  replaced,
		lost:      s.isLost(t),
		stopFirst: s.isStopFirst(slot, o.others),
		unplaced:  t == o.incumbent && o.current.NodeId == "",
		fallback:  replaced && s.isServing(t) && s.isMonitored(slot),
	}
}

// isMonitored reports whether a rollout is monitoring a slot's new task. The task that it replaces serves until that is
// over, so that a rollback restarts nothing.
func (s *service) isMonitored(slot *api.Slot) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	// A hurried rollout monitors no batches: an operator has told it to skip its waits.
	if len(r.GetJournal()) == 0 || r.Outcome != "" || r.Hurried {
		return false
	}
	op := r.Journal[len(r.Journal)-1]
	isMonitoring := op.Kind == api.OpWaitHealthy && op.EndedAt == nil && op.Duration.AsDuration() > 0
	// A confirmation monitors the tasks that a rollback has started. The bad version must not serve meanwhile.
	if !isMonitoring || rollout.IsConfirmation(op) {
		return false
	}
	if s.monitored == nil {
		s.monitored = slices.Sorted(slices.Values(op.Slots))
	}
	_, found := slices.BinarySearch(s.monitored, slot.Id)
	return found
}

// isStopFirst reports whether the older tasks of a slot stop before their successor starts. If older is nil, no update
// is involved, so the service's own order applies.
func (s *service) isStopFirst(slot *api.Slot, older []*api.Task) bool {
	if s.svc.Spec.AtMostOne {
		return true // no strategy overrides that
	}
	// A rollout only chooses the order of its own update. Tasks that merely leave their node follow the service's
	// policy.
	order := s.svc.Spec.Update.GetOrder()
	isUpdate := slices.ContainsFunc(older, func(t *api.Task) bool { return t.Version != slot.Version })
	if isUpdate && slot.Order != "" {
		order = slot.Order
	}
	if order == api.OrderStopFirst {
		return true
	}
	return s.standsIn(s.twinOf(slot.Id)) // the twin takes the room that an overlap would need
}
