package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// slotFacts returns what nextForSlot has to know about a slot.
func (s *service) slotFacts(slot *api.Slot, o occupants) slotFacts {
	facts := slotFacts{
		hasCurrent: o.current != nil,
		held:       o.current.GetHold(),
		others:     len(o.others),
		mayRefill:  s.mayRefill(slot, o.others),
	}
	// The other facts only decide how to create the successor of an incumbent.
	if o.current != nil || o.incumbent == nil {
		return facts
	}
	facts.hasIncumbent = true
	facts.upToDate = matchesSlot(o.incumbent, slot)
	facts.unreachable = s.isUnreachable(o.incumbent)
	facts.awaitsNode = facts.unreachable && (s.isTied(slot, o.incumbent) || s.mustEndFirst(o.incumbent))
	facts.updateWaits = s.whyUpdateWaits(slot, o.incumbent) != nil
	facts.stopFirst = s.isStopFirst(slot, o.others)
	facts.maySurge = s.budget.extraTasks > 0
	return facts
}

// mayRefill reports whether a slot's only other task was scaled away by autoscale, and a new one may start beside it,
// as when a request wakes a service whose last task is still draining. This covers the time before that task lingers.
// From then on, occupiesSlot ignores it.
func (s *service) mayRefill(slot *api.Slot, others []*api.Task) bool {
	if s.svc.Spec.Autoscale == nil || len(others) != 1 {
		return false
	}
	if s.budget.extraTasks <= 0 || s.isStopFirst(slot, others) {
		return false
	}
	// vacate gives this reason to the tasks of a slot that is scaled away.
	return phrase.Same(others[0].StopReasonPhrase, phrase.SlotUnwanted)
}

// predecessorFacts returns what nextForPredecessor has to know about t, one of o.others. o.current must not be nil.
func (s *service) predecessorFacts(slot *api.Slot, o occupants, t *api.Task) predecessorFacts {
	replaced := s.inRotation(o.current)
	return predecessorFacts{
		replaced:          replaced,
		lost:              s.isLost(t),
		stopFirst:         s.isStopFirst(slot, o.others),
		successorUnplaced: t == o.incumbent && o.current.NodeId == "",
		keptForRollback:   replaced && s.isServing(t) && (s.isMonitored(slot) || s.isOnTrial(slot, t)),
	}
}

// isMonitored reports whether a rollout is monitoring a slot's new task. The task that it replaces serves until that is
// over, so that a rollback restarts nothing.
func (s *service) isMonitored(slot *api.Slot) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	if len(r.GetJournal()) == 0 || r.Outcome != "" || rollout.SkipsWaits(r) {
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

// isOnTrial reports whether a trial keeps a task that its rollout has replaced.
func (s *service) isOnTrial(slot *api.Slot, old *api.Task) bool {
	r := s.view.Rollout(s.svc.RolloutId)
	if state.Halted(r) && s.whyMisplaced(old) != nil {
		return false // the drain of its node can't wait until an operator resumes the rollout
	}
	return old.Version != slot.Version && slot.Version == r.GetToVersion() && state.IsOnTrial(r)
}

// isStopFirst reports whether the older tasks of a slot stop before their successor starts.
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
	if order == api.OrderStopFirst || (isUpdate && s.takesImageDataBack(slot, older)) {
		return true
	}
	return s.standsIn(s.twinOf(slot.Id)) // the twin takes the room that an overlap would need
}

// forbidsOverlap is like isStopFirst for two tasks of the same version.
func (s *service) forbidsOverlap(slot *api.Slot) bool { return s.isStopFirst(slot, nil) }
