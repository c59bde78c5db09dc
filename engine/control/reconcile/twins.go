package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A twin, such as "web.2+", runs a new version on the data of the regular slot "web.2". Once its rollout adopts it, it
// stands in while the task of the regular slot is replaced, and then stops. The methods that take a twin also accept
// nil and any other slot, except for hasHandedOver.

// twinOf returns the twin of a regular slot, or nil. Twins are never skipped, so it is loaded if it has tasks.
func (s *service) twinOf(slot string) *api.Slot { return s.slot[state.OtherKey(slot)] }

// slotOfTwin returns the slot whose data a twin uses, or nil. It reads the view, as that slot may be skipped.
func (s *service) slotOfTwin(twin *api.Slot) *api.Slot {
	// Only a replicated service has twins. The second slot of a global service, such as "web.n1+", isn't one.
	if id, isTwin := state.TwinOf(twin.GetId()); isTwin && s.svc.Spec.Mode == api.ModeReplicated {
		return s.view.Slot(id)
	}
	return nil
}

// isAdopted reports whether a twin was adopted, and the service still wants the slot that it is to hand over to.
func (s *service) isAdopted(twin *api.Slot) bool {
	return state.SlotRoleOf(twin) == state.SlotStandingIn && state.IsRegular(s.slotOfTwin(twin))
}

// standsIn reports whether an adopted twin serves, and has to go on because its slot hasn't taken over yet.
func (s *service) standsIn(twin *api.Slot) bool {
	if !s.isAdopted(twin) || s.mustReleaseData(twin) {
		return false
	}
	return slices.ContainsFunc(s.view.TasksIn(twin.Id), s.isServing) && !s.hasHandedOver(twin)
}

// isDoneStandingIn reports whether a twin was adopted, and is about to stop.
func (s *service) isDoneStandingIn(twin *api.Slot) bool {
	return s.isAdopted(twin) && !s.standsIn(twin)
}

// hasHandedOver reports whether the slot of an adopted twin has taken over from it.
func (s *service) hasHandedOver(twin *api.Slot) bool {
	slot := s.slotOfTwin(twin)
	// Normally the slot has the twin's version, and its old task doesn't count, as it is about to be replaced. If the
	// slot has got another version since the adoption, as in a rollback, the twin is outdated itself, so any task will
	// do.
	anyWillDo := slot.Version != twin.Version
	return slices.ContainsFunc(s.view.TasksIn(slot.Id), func(t *api.Task) bool {
		return (anyWillDo || matchesSlot(t, slot)) && s.inRotation(t)
	})
}

// mustReleaseData reports whether a twin whose surge is over must stop using its slot's data at once.
func (s *service) mustReleaseData(twin *api.Slot) bool {
	slot := s.slotOfTwin(twin)
	if slot == nil || s.isInActiveSurge(twin) {
		return false
	}
	// at_most_one forbids surges, so the service only got this setting after the twin was created.
	if s.svc.Spec.AtMostOne {
		return true // no task may run beside the slot's own
	}
	next := s.view.Version(s.svc.Id, slot.Version).GetTask()
	for _, t := range s.view.TasksIn(twin.Id) {
		if !state.Live(t) {
			continue
		}
		if t.Version != slot.Version && spec.WhyExclusive(next) != "" {
			return true // the slot has got a version that doesn't share its data
		}
		if s.view.HaltingVolume(t) != nil || s.view.MismatchedVolume(t) != "" {
			return true // an operation needs the data to itself, or has replaced it
		}
	}
	return false
}

// rivalTwin returns a task in the twin of t's slot that has to end before t starts, or nil.
func (s *service) rivalTwin(t *api.Task) *api.Task {
	twin := s.twinOf(t.SlotId)
	if !s.mustReleaseData(twin) { // also if there is no twin
		return nil
	}
	for _, other := range s.tasks[twin.Id] {
		if state.Live(other) && other.NodeId != "" {
			return other
		}
	}
	return nil
}
