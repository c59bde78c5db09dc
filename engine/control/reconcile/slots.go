package reconcile

import (
	"strconv"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// maxNewSlots bounds how many slots one plan adds, so that a mistaken count can be corrected while it is being carried
// out. A large service may double at once: each plan looks at all of its tasks.
func (s *service) maxNewSlots() int { return max(2000, len(s.slotIDs)+s.skipped.count) }

// planSlots brings the set of slots to the declared one, then converges each slot in the plan's scope.
func (s *service) planSlots() {
	keys := s.wantedKeys()
	regular := s.ensureSlots(keys)
	surge, unwanted := s.slotsBeyond(keys)
	for _, slot := range surge {
		keys = append(keys, slot.Key)
	}
	s.Near = s.anchorsOf(keys)
	s.isSpare = s.findSpareTasks(unwanted)

	// The steps below use up the budget, so the earlier ones have precedence.
	s.budget = s.newBudget(regular)
	for _, slot := range surge {
		s.convergeSurge(slot)
	}
	for _, slot := range regular {
		s.converge(slot)
	}
	for _, slot := range unwanted {
		// A pause waits for every task, and starts none. So a task that only stops once others are ready would keep
		// the whole stack down, and then reach the new data with what it remembers of the old.
		if s.stopForPause(slot) {
			continue
		}
		if !s.standsIn(slot) { // an adopted twin has to serve until its regular slot has taken over
			s.vacate(slot)
		}
	}
	s.stopStranded(regular)
	s.replaceUnready(regular)
	s.planMoves(regular)
	s.clearStaleWaits()
}

// slotsBeyond returns the loaded slots that don't have one of the regular keys.
func (s *service) slotsBeyond(regularKeys []string) (surge, unwanted []*api.Slot) {
	isRegular := make(map[string]bool, len(regularKeys))
	for _, key := range regularKeys {
		isRegular[key] = true
	}
	for _, id := range s.slotIDs {
		slot := s.slot[id]
		if isRegular[slot.Key] {
			continue
		}
		if s.isInActiveSurge(slot) {
			surge = append(surge, slot)
		} else {
			unwanted = append(unwanted, slot)
		}
	}
	return surge, unwanted
}

// ensureSlots returns the regular slots with these keys. It creates those that are missing, up to maxNewSlots.
func (s *service) ensureSlots(keys []string) []*api.Slot {
	slots := make([]*api.Slot, 0, len(keys))
	created := 0
	for _, key := range keys {
		id := state.SlotID(s.svc.Id, key)
		old := s.slot[id]
		if !state.SlotRoleOf(old).IsRemoved() { // a slot that doesn't exist counts as removed
			slots = append(slots, s.correctVersion(old))
			continue
		}
		if created == s.maxNewSlots() {
			s.wakeAt(s.now) // the next plan continues
			continue
		}
		created++
		// A slot that was scaled away still has its row. It keeps its count of attempts, so that no id of a task is
		// used twice, and the node that has its data.
		slot := &api.Slot{
			Id: id, ServiceId: s.svc.Id, Key: key, Version: s.versionOfNewSlot(),
			Attempts: old.GetAttempts(), NodeId: old.GetNodeId(),
		}
		s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
		slots = append(slots, slot)
	}
	return slots
}

// isInActiveSurge reports whether a slot belongs to a surge of a rollout that is under way or waits for an operator.
func (s *service) isInActiveSurge(slot *api.Slot) bool {
	if !state.SlotRoleOf(slot).InSurge() {
		return false
	}
	r := s.view.Rollout(s.svc.RolloutId)
	if r == nil || r.Phase != api.PhaseForward {
		return false
	}
	if owner := s.slotOfTwin(slot); owner != nil && state.SlotRoleOf(owner).IsRemoved() {
		return false // the service was scaled down, and the twin goes with its slot
	}
	return rollout.HasSetVersionOf(r, slot) && (r.Outcome == "" || state.Halted(r))
}

// convergeSurge converges a slot of a surge, where even the first task counts against max_surge.
func (s *service) convergeSurge(slot *api.Slot) {
	if s.countTasks(slot.Id).live == 0 {
		if s.budget.extraTasks <= 0 {
			return // it waits until other extra tasks have ended
		}
		s.budget.extraTasks--
	}
	s.converge(slot)
}

// wantedKeys returns the keys of the regular slots that the service is to have, except for the skipped ones.
func (s *service) wantedKeys() []string {
	var keys []string
	if s.isGlobal() {
		for _, n := range s.globalNodes {
			if s.wantsSlotOn(n) {
				keys = append(keys, s.keyOn(n))
			}
		}
		return keys
	}
	// A sleeping service that wakes with one task has to get the slot that has its data, which needn't be slot 1.
	if s.isWaking() && s.hasData() {
		return []string{s.view.WakingKey(s.svc.Id)}
	}
	for _, n := range s.wantedNumbers() {
		keys = append(keys, strconv.Itoa(n))
	}
	return keys
}

// isWaking reports whether autoscale wants one task of a service that has no slots.
func (s *service) isWaking() bool {
	return s.svc.Spec.Autoscale != nil && state.Replicas(s.svc) == 1 && s.view.CountRegular(s.svc.Id) == 0
}
