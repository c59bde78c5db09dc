package rollout

import (
	"fmt"
	"slices"
	"strconv"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A surge is a named group of extra slots that run the new version, such as a canary. A strategy creates it, and later
// adopts or drops it. Its slots are of one of three kinds:
//
//   - A replicated service gets free numbers: web.4 beside web.1 to web.3. On adoption, web.4 stays and web.3 goes.
//   - A global service gets the second slot of a node: web.n1+ beside web.n1. On adoption, web.n1 goes.
//   - A service whose slots have data gets twins: web.2+ uses the data of web.2. On adoption, web.2 is updated, and the
//     twin goes afterwards (twins.go).

// groupOf returns the slots of the surge with a name.
func (s *step) groupOf(name string) []*api.Slot {
	return filter(s.surgeSlots(), func(slot *api.Slot) bool { return slot.Group == name })
}

// isScaledToZero reports whether an operator wants no tasks of the service. Its surges are then empty, which is no
// fault of the new version.
func (s *step) isScaledToZero() bool {
	return s.svc.Spec.Mode == api.ModeReplicated && state.Replicas(s.svc) == 0 && !state.IsAsleep(s.svc)
}

// resizeSurge brings a surge to its count: extra tasks of the new version, for which no serving task has to stop.
// Existing ones stay. The op stays open until there are free slots for all.
func (s *step) resizeSurge(op *api.Op) {
	existing := s.groupOf(op.Group)
	want := s.fitSurgeToPresent(int(op.Count), existing)
	if s.isScaledToZero() {
		want = 0
	}
	inOtherSurges := len(s.surgeSlots()) - len(existing)
	if why := s.whySurgeIsRefused(inOtherSurges + want); why != "" {
		s.refuse(op, why)
		return
	}
	if len(existing) > want {
		for _, slot := range existing[want:] {
			s.out.Slots = append(s.out.Slots, markedRemoved(slot))
		}
		existing = existing[:want]
	}
	missing := want - len(existing)
	keys := s.freeKeys(missing)
	// Numbers never run out, so this only happens with twins or a global service.
	if len(keys) < missing {
		// whySurgeIsRefused has checked that there are enough slots for twins.
		if s.usesTwins() || want <= s.countNodesFor(op.Group) {
			return // stopping tasks still occupy the slots, so the op stays open
		}
		s.refuse(op, fmt.Sprintf("there are only %d nodes for it, not %d", len(keys)+len(existing), want))
		return
	}
	s.cancelSupersededUpdates()
	op.Slots = append(op.Slots, ids(existing)...)
	s.addSurgeSlots(op, keys)
	s.markDone(op)
}

// addSurgeSlots creates slots in the surge of an op, and lists them there.
func (s *step) addSurgeSlots(op *api.Op, keys []string) {
	for _, key := range keys {
		slot := &api.Slot{
			Id: state.SlotID(s.svc.Id, key), ServiceId: s.svc.Id, Key: key,
			Version: s.target(), Group: op.Group, RolloutId: s.generationID(),
		}
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, slot)
	}
}

// countNodesFor returns on how many nodes a surge of a global service could run. A node has room for only one surge.
func (s *step) countNodesFor(group string) int {
	hasOtherSurge := map[string]bool{} // by node name
	for _, slot := range s.surgeSlots() {
		hasOtherSurge[state.SlotNode(slot)] = slot.Group != group
	}
	return len(filter(s.regularSlots(), func(slot *api.Slot) bool { return !hasOtherSurge[state.SlotNode(slot)] }))
}

// whySurgeIsRefused returns why the rollout's surges may not have this many tasks in total, or "".
func (s *step) whySurgeIsRefused(total int) string {
	limit, err := s.maxSurge()
	if err != nil {
		return "max_surge " + err.Error()
	}
	if s.svc.Spec.AtMostOne {
		return "no task may run beside another, since the service has at_most_one: use r.replace"
	}
	if total > limit {
		return fmt.Sprintf("max_surge allows %s beside the slots, not %d", counted(limit, "task"), total)
	}
	if why := s.whyResourcesForbidSurge(); why != "" {
		return why
	}
	if total > len(s.regularSlots()) && s.usesTwins() {
		return "each extra task uses the data of one replica, and the service has only " +
			counted(len(s.regularSlots()), "replica")
	}
	return ""
}

// maxSurge returns how many extra tasks the service allows. The default is one for each slot.
func (s *step) maxSurge() (int, error) {
	declared := s.svc.Spec.GetUpdate().GetMaxSurge()
	if declared == "" {
		return len(s.regularSlots()), nil
	}
	return spec.Amount(declared, len(s.regularSlots()))
}

// freeKeys returns the keys of up to n slots without tasks: twins, the second slots on the nodes of a global service,
// or else the lowest free numbers.
func (s *step) freeKeys(n int) []string {
	taken := map[string]bool{}
	for _, slot := range s.view.SlotsOf(s.svc.Id) {
		// The key of a removed slot is free again once its tasks have ended.
		isRemoved := state.SlotRoleOf(slot).IsRemoved()
		taken[slot.Key] = !isRemoved || slices.ContainsFunc(s.view.TasksIn(slot.Id), state.Live)
	}
	if s.usesTwins() {
		return s.freePartnerKeys(s.slotsForTwins(), taken, n)
	}
	if s.svc.Spec.Mode == api.ModeGlobal {
		return s.freePartnerKeys(s.participants(), taken, n)
	}
	var keys []string
	for i := 1; len(keys) < n; i++ {
		if key := strconv.Itoa(i); !taken[key] {
			keys = append(keys, key)
		}
	}
	return keys
}

// freePartnerKeys returns up to n free keys that form pairs with slots, as "2+" does with "2", and "n1" with "n1+".
func (s *step) freePartnerKeys(slots []*api.Slot, taken map[string]bool, n int) []string {
	hasSurge := map[string]bool{} // by the key without "+"
	for _, slot := range s.surgeSlots() {
		hasSurge[state.SlotNode(slot)] = true
	}
	var keys []string
	for _, slot := range slots {
		partner := state.OtherKey(slot.Key)
		if !hasSurge[state.SlotNode(slot)] && !taken[partner] && len(keys) < n {
			keys = append(keys, partner)
		}
	}
	return keys
}

// drop removes a surge.
func (s *step) drop(op *api.Op) {
	for _, slot := range s.groupOf(op.Group) {
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, markedRemoved(slot))
	}
	s.markDone(op)
}

// markedRemoved returns a copy of a slot that is marked as removed.
func markedRemoved(slot *api.Slot) *api.Slot {
	slot = proto.CloneOf(slot)
	slot.Removed, slot.Group = true, ""
	return slot
}
