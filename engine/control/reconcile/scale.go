package reconcile

import (
	"slices"
	"strconv"

	"orch/engine/state"
)

// wantedNumbers returns the numbers of the slots that a replicated service is to have, in order, except for the skipped
// ones. New slots get the lowest free numbers.
func (s *service) wantedNumbers() []int {
	have, ofSurge := s.usedNumbers()
	want := int(state.Replicas(s.svc)) - s.skipped.count
	// A plan only skips slots if none is missing, or if the service grows and has the numbers 1 to n (replicatedScope).
	// In the first case, nothing is appended.
	if s.skipped.count > 0 {
		highest := len(have) + s.skipped.count
		return s.appendNumbers(have, highest, want)
	}
	if len(have) > want {
		return s.scaleDown(have, want)
	}
	have = s.addSpareNumbers(have, want)
	// fillGaps would lead to the same slots, but would list a million numbers after a typo in the count.
	isGapless := len(have) == 0 || have[len(have)-1] == len(have)
	if isGapless && len(ofSurge) == 0 {
		return s.appendNumbers(have, len(have), want)
	}
	return fillGaps(have, ofSurge, want)
}

// usedNumbers returns the numbers of the loaded regular slots in order, and the numbers that surges use.
func (s *service) usedNumbers() (regular, ofSurge []int) {
	for _, slot := range s.slot {
		n, err := strconv.Atoi(slot.Key)
		if err != nil {
			continue // a twin, or a slot from when the service was global
		}
		if state.SlotRoleOf(slot).InSurge() {
			ofSurge = append(ofSurge, n)
		} else if isReplica(slot) {
			regular = append(regular, n)
		}
	}
	slices.Sort(regular)
	return regular, ofSurge
}

// appendNumbers adds the numbers after highest until there are want. It stops at one more than a plan may create, which
// makes ensureSlots ask for another plan.
func (s *service) appendNumbers(have []int, highest, want int) []int {
	for i := range min(want-len(have), s.maxNewSlots()+1) {
		have = append(have, highest+i+1)
	}
	return have
}

// fillGaps adds the lowest free numbers until there are want. ensureSlots limits how many of them one plan creates.
func fillGaps(have, ofSurge []int, want int) []int {
	taken := map[int]bool{}
	for _, n := range slices.Concat(have, ofSurge) {
		taken[n] = true
	}
	for n := 1; len(have) < want; n++ {
		if !taken[n] {
			have = append(have, n)
		}
	}
	slices.Sort(have)
	return have
}
