package reconcile

import (
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// maxNewSlots bounds how many slots one plan adds, so that a mistaken count can be corrected while it is being carried
// out. A large service may double at once: each plan looks at all of its tasks.
func (s *service) maxNewSlots() int { return max(2000, len(s.slotIDs)+s.quiet.count) }

// planSlots brings the set of slots to the declared one, then converges each slot. It doesn't see the quiet slots,
// which need no change: they are missing from s.slot and s.slotIDs, and only counted in s.quiet (load.go).
func (s *service) planSlots() {
	keys := s.wantedKeys()
	regular := s.ensureSlots(keys)
	wanted := map[string]bool{} // by slot id
	for _, key := range keys {
		wanted[state.SlotID(s.svc.Id, key)] = true
	}
	var surge []*api.Slot
	// The slots of the rollout's surges are wanted too, although they don't count as replicas.
	for _, id := range s.slotIDs {
		if slot := s.slot[id]; !wanted[id] && s.isInActiveSurge(slot) {
			wanted[id] = true
			surge = append(surge, slot)
			keys = append(keys, slot.Key)
		}
	}
	s.setAnchors(keys) // for `near`; it needs the regular keys before those of the surge

	// The steps below use up the bounds (min_available and max_surge), so the earlier ones have precedence.
	s.computeBounds(regular)
	for _, slot := range surge {
		s.convergeSurge(slot)
	}
	for _, slot := range regular {
		s.converge(slot)
	}
	for _, id := range s.slotIDs {
		// An adopted twin is marked as removed, but has to serve until its regular slot has taken over.
		if !wanted[id] && !s.standsIn(s.slot[id]) {
			s.vacate(s.slot[id])
		}
	}
	s.stopStranded(regular) // the tasks that can't leave a node that is drained with --stop
	s.planMoves(regular)
	// This comes last, as it clears each wait that no step above has set again.
	s.clearStaleWaits()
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

// versionOfNewSlot returns the version at which a slot starts, or "" if it has to wait for its rollout.
func (s *service) versionOfNewSlot() string {
	// A service is settled unless it has a rollout that is under way, waits for an operator or has failed.
	if s.view.Settled(s.svc) {
		return s.svc.Version
	}
	r := s.view.Rollout(s.svc.RolloutId)
	switch {
	case r.Phase != api.PhaseForward || r.Outcome == api.OutcomeFailed:
		// The rollout won't move any more slots forward. A rollback has reset the service's version to the old one.
		return s.svc.Version
	case r.Plain:
		return r.ToVersion // an operator's rollback is leaving the bad version
	case s.isWokenBy(r):
		// The rollout has woken the service, and updates this slot next. The old version would start only to be
		// stopped.
		return ""
	}
	return r.FromVersion // scaling must not spread an unproven version, so the rollout updates the slot later
}

// correctVersion sets the version of a slot if no rollout is going to, and returns the slot as it will be.
func (s *service) correctVersion(slot *api.Slot) *api.Slot {
	if slot.Version != s.svc.Version && s.view.Settled(s.svc) {
		return s.setVersion(slot, s.svc.Version) // a plan from before the release was applied after it
	}
	if r := s.view.Rollout(s.svc.RolloutId); slot.Version == "" && s.isHaltedAfterWake(r) {
		// The rollout has woken the service, and now waits for an operator. Without a version, the slot would stay
		// empty.
		return s.setVersion(slot, r.FromVersion)
	}
	return slot
}

func (s *service) setVersion(slot *api.Slot, version string) *api.Slot {
	slot = proto.CloneOf(slot)
	slot.Version = version
	s.Changes.PutSlots = append(s.Changes.PutSlots, slot)
	return slot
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
	// If the rollout has been restarted, its slots have its id followed by "/" and its generation.
	isOfThisRollout := slot.RolloutId == r.Id || strings.HasPrefix(slot.RolloutId, r.Id+"/")
	return isOfThisRollout && (r.Outcome == "" || state.Halted(r))
}

// convergeSurge converges a slot of a surge, where even the first task counts against max_surge.
func (s *service) convergeSurge(slot *api.Slot) {
	if s.countTasks(slot.Id).live == 0 {
		if s.surgeRoom <= 0 {
			return // it waits until other extra tasks have ended
		}
		s.surgeRoom--
	}
	s.converge(slot)
}

// wantedKeys returns the keys of the regular slots that the service is to have, except for the quiet ones.
func (s *service) wantedKeys() []string {
	var keys []string
	if s.isGlobal() {
		for _, n := range s.nodesToPlan() {
			if s.isEligible(n) {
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

// isEligible reports whether a global service wants a slot on n. A paused node keeps its slot, but gets no new one. A
// node doesn't lose its slot by going down.
func (s *service) isEligible(n *api.Node) bool {
	if s.isDrained(n) || s.whyUnfit(n) != nil || spec.MissingPlatform(s.svc.Spec.Task, n) != "" {
		return false
	}
	slot := s.slot[state.SlotID(s.svc.Id, s.keyOn(n))]
	hasSlot := !state.SlotRoleOf(slot).IsRemoved()
	return hasSlot || n.Availability == api.NodeActive
}

// keyOn returns the key of a global service's regular slot on n. That is "n1" or "n1+": a surge runs under the other
// key, and keeps it when it is adopted.
func (s *service) keyOn(n *api.Node) string {
	other := state.OtherKey(n.Name)
	if slot := s.slot[state.SlotID(s.svc.Id, other)]; state.Declared(slot) {
		return other
	}
	return n.Name
}
