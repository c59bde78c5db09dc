package reconcile

import (
	"strconv"

	"orch/engine/api"
	"orch/engine/state"
)

// replicatedScope returns the scope of a replicated service. Only its replicas can be skipped: twins, surges and slots
// that are leaving are loaded until they are unused.
func (sc *scanner) replicatedScope() scope {
	slots := sc.view.SlotTasks(sc.svc.Id)
	if sc.focus != nil {
		slots = sc.focus.read(sc.view)
	}
	seen := numbering{highestKey: "0"}
	loadedReplicas := 0
	for slot, tasks := range slots {
		seen.slots++
		each := slotWithTasks{slot, tasks}
		if each.isUnused() {
			continue
		}
		if isReplica(slot) {
			seen.addReplica(slot)
			if sc.canSkip(slot, tasks) {
				sc.skip(last(tasks))
				continue
			}
			loadedReplicas++
		}
		sc.result.slots = append(sc.result.slots, each)
		sc.result.nextFocus.Touch(slot.Id)
	}

	switch {
	case sc.focus != nil, seen.replicas == sc.replicas:
		// With a Focus, only some slots were seen. But the plan that made it found the right number of replicas, and
		// it is no longer used once the count changes, or a replica is added or removed.
		sc.result.skipped.count = sc.replicas - loadedReplicas
	case seen.replicas < sc.replicas && seen.isGapless(): // the new slots simply get the next numbers
		sc.result.skipped.count = seen.replicas - loadedReplicas
		sc.result.nextFocus.invalidate() // the next plan may have to add more, so it counts again
	default:
		return sc.fullScope() // choosing which numbers to add or remove takes all slots
	}
	return sc.result
}

// numbering sums up the keys of a replicated service's slots.
type numbering struct {
	slots      int // of any role
	replicas   int
	highestKey string // among the replicas
}

func (n *numbering) addReplica(slot *api.Slot) {
	n.replicas++
	if state.CompareSlots(slot.Key, n.highestKey) > 0 {
		n.highestKey = slot.Key
	}
}

// isGapless reports whether the slots are the replicas 1 to n, and no others. Even an unused slot counts: a new replica
// with its number has to inherit its attempts and its node, so its row has to be loaded (see ensureSlots).
func (n *numbering) isGapless() bool {
	return n.slots == n.replicas && n.highestKey == strconv.Itoa(n.replicas)
}
