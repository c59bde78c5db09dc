package reconcile

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The slot of a twin (see state.TwinOf) is read from the view, as it may be quiet.

// slotOfTwin returns the slot whose twin a slot is, or nil.
func (s *service) slotOfTwin(twin *api.Slot) *api.Slot {
	if id, isTwin := state.TwinOf(twin.GetId()); isTwin && s.svc.Spec.Mode == api.ModeReplicated {
		return s.view.Slot(id)
	}
	return nil
}

// isAdopted reports whether a slot, which may be nil, is a twin that is to hand over to its slot.
func (s *service) isAdopted(twin *api.Slot) bool {
	return state.Declared(s.slotOfTwin(twin)) && twin.Order == api.OrderStartFirst
}

// standsIn reports whether a slot, which may be nil, is an adopted twin that keeps serving until its slot does. If
// the slot has got another version since, as in a rollback, any of its tasks will do.
func (s *service) standsIn(twin *api.Slot) bool {
	slot := s.slotOfTwin(twin)
	relieves := func(t *api.Task) bool { return (belongs(t, slot) || slot.Version != twin.Version) && s.inRotation(t) }
	return s.isAdopted(twin) && !s.isInTheWay(twin) && slices.ContainsFunc(s.view.TasksIn(twin.Id), s.serving) &&
		!slices.ContainsFunc(s.view.TasksIn(slot.Id), relieves)
}

// isInTheWay reports whether a slot, which may be nil, is an unwanted twin that must stop using its data: an operation
// or its slot's version needs that to itself.
func (s *service) isInTheWay(twin *api.Slot) bool {
	slot := s.slotOfTwin(twin)
	if slot == nil || s.surging(twin) {
		return false
	}
	next := s.view.Version(s.svc.Id, slot.Version).GetTask()
	return s.svc.Spec.AtMostOne || slices.ContainsFunc(s.view.TasksIn(twin.Id), func(t *api.Task) bool {
		isExclusive := t.Version != slot.Version && spec.Exclusive(next) != ""
		return state.Live(t) && (isExclusive || s.view.Halting(t) != nil || s.view.Mismatch(t) != "")
	})
}

// rivalTwin returns a task in the twin of t's slot that has to end before t starts, or nil.
func (s *service) rivalTwin(t *api.Task) *api.Task {
	if twin := s.slot[state.OtherKey(t.SlotId)]; s.isInTheWay(twin) {
		for _, o := range s.tasks[twin.Id] {
			if state.Live(o) && o.NodeId != "" {
				return o
			}
		}
	}
	return nil
}
