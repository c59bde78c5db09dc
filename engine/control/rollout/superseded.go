package rollout

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// cancelSupersededUpdates makes room for a surge. Suppose that web.1 runs v1, and an earlier rollout has left a task of
// v2 beside it that never gets ready. That task counts against max_surge until web.1 is replaced, which only happens
// after the surge. So the slot returns to v1, and reconcile stops the task of v2.
func (s *step) cancelSupersededUpdates() {
	for _, slot := range s.outdatedSlots() {
		old := s.unreplacedTask(slot)
		if old == nil {
			continue
		}
		isCatchingUp := s.isGlobal() && slot.Version == s.rollout.FromVersion
		if isCatchingUp && s.wantedTask(slot.Id, slot.Version) == nil {
			continue // it has no extra task yet
		}
		slot = proto.CloneOf(slot)
		slot.Version, slot.RolloutId = old.Version, old.RolloutId
		slot.Order = api.OrderStartFirst
		if !state.Serving(old) {
			slot.Order = api.OrderStopFirst // otherwise the superseded task would stay until the old one serves
		}
		s.out.Slots = append(s.out.Slots, slot)
	}
}

// unreplacedTask returns the task of an earlier version that a slot keeps because its own version doesn't serve, or
// nil. It prefers one that serves.
func (s *step) unreplacedTask(slot *api.Slot) *api.Task {
	var old *api.Task
	for _, t := range s.view.TasksIn(slot.Id) {
		if t.Version == slot.Version {
			if state.Serving(t) {
				return nil
			}
			continue
		}
		// An unreachable task doesn't count against max_surge, and its slot needs the successor.
		canStay := state.Wanted(t) && state.MayRun(t) && !t.Unreachable
		if canStay && !state.Serving(old) {
			old = t
		}
	}
	return old
}
