package rollout

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// slotLists has the slots of a rollout, in order. It leaves out the surges of earlier ones, which reconcile removes.
type slotLists struct{ regular, surge []*api.Slot }

func (s *step) regularSlots() []*api.Slot { return s.lists().regular }

func (s *step) surgeSlots() []*api.Slot { return s.lists().surge }

// lists reads all slots on first use. Most events come while a batch is awaited, and only need that batch's slots.
func (s *step) lists() *slotLists {
	if s.loaded != nil {
		return s.loaded
	}
	s.loaded = &slotLists{}
	for _, slot := range s.view.SlotsOf(s.svc.Id) {
		role := state.SlotRoleOf(slot)
		if role == state.SlotRegular {
			s.loaded.regular = append(s.loaded.regular, slot)
		} else if role.InSurge() && HasSetVersionOf(s.rollout, slot) {
			s.loaded.surge = append(s.loaded.surge, slot)
		}
	}
	state.SortSlots(s.loaded.regular)
	state.SortSlots(s.loaded.surge)
	return s.loaded
}

// replace sets the version of slots to the target. Reconcile decides how many of them are replaced
// at once, and when their old tasks stop.
func (s *step) replace(op *api.Op) {
	chosen := map[string]bool{}
	for _, id := range op.Slots {
		chosen[id] = true
	}
	for _, slot := range s.regularSlots() {
		if chosen[slot.Id] {
			s.setTarget(slot, op.Order)
		}
	}
	s.markDone(op)
}

// setTarget gives a slot the target version, and the order in which its task is replaced.
func (s *step) setTarget(slot *api.Slot, order string) {
	slot = proto.CloneOf(slot)
	slot.Version = s.target()
	slot.Order = order
	slot.RolloutId = s.generationID() // its new tasks inherit this, so their failures count for this rollout
	s.out.Slots = append(s.out.Slots, slot)
}

// wantedTask returns the slot's newest task of a version that is live and not being stopped, or nil.
func (s *step) wantedTask(slot, version string) *api.Task {
	var newest *api.Task
	for _, t := range s.view.TasksIn(slot) {
		if t.Version != version || !state.Wanted(t) {
			continue
		}
		if newest == nil || t.Attempt > newest.Attempt {
			newest = t
		}
	}
	return newest
}

// serves reports whether a slot's task of a version serves and is reachable. A node that has been down for less than
// reschedule_after doesn't count as unreachable yet, so that it interrupts no rollout.
func (s *step) serves(slot *api.Slot, version string) bool {
	return state.IsServingReachable(s.wantedTask(slot.Id, version))
}

// servingTask returns any task of a version that serves and is reachable, or nil.
func (s *step) servingTask(version string) *api.Task {
	for t := range s.view.EachTaskOf(s.svc.Id) {
		if t.Version == version && state.IsServingReachable(t) {
			return t
		}
	}
	return nil
}

func ids(slots []*api.Slot) []string {
	all := make([]string, len(slots))
	for i, s := range slots {
		all[i] = s.Id
	}
	return all
}

// filter returns a new slice with the elements that match.
func filter[T any](all []T, matches func(T) bool) []T {
	found := make([]T, 0, len(all))
	for _, element := range all {
		if matches(element) {
			found = append(found, element)
		}
	}
	return found
}

// outdatedSlots returns the slots that don't have the target version yet.
func (s *step) outdatedSlots() []*api.Slot {
	return filter(s.regularSlots(), func(slot *api.Slot) bool { return slot.Version != s.target() })
}

// generationID returns the id that slots and tasks keep of the rollout which set their version. It changes
// when the rollout restarts, so that older failures don't count.
func (s *step) generationID() string {
	if s.rollout.Generation == 0 {
		return s.rollout.Id
	}
	return fmt.Sprintf("%s/%d", s.rollout.Id, s.rollout.Generation)
}

// HasSetVersionOf reports whether a rollout has set a slot's version, in any of its generations.
func HasSetVersionOf(r *api.Rollout, slot *api.Slot) bool {
	return slot.RolloutId == r.Id || strings.HasPrefix(slot.RolloutId, r.Id+"/")
}
