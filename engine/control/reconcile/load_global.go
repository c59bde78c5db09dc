package reconcile

import (
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// globalScope returns the scope of a global service. That has up to two slots on a node, such as "web.n1" and
// "web.n1+", one of which is for surges. They are loaded together, or not at all.
func (sc *scanner) globalScope() scope {
	for _, name := range sc.nodeNamesToRead() {
		sc.scanNode(name)
	}
	result := sc.result
	result.skipped.count = sc.replicas
	for _, loaded := range result.slots {
		if state.IsRegular(loaded.slot) {
			result.skipped.count--
		}
	}
	// The plan must come out the same as with fullScope, which has nodes and slots by id.
	slices.SortFunc(result.nodes, func(a, b *api.Node) int { return strings.Compare(a.Id, b.Id) })
	slices.SortFunc(result.slots, func(a, b slotWithTasks) int { return strings.Compare(a.slot.Id, b.slot.Id) })
	return result
}

// scanNode adds a node and its slots to the result, unless there is nothing to do there.
func (sc *scanner) scanNode(name string) {
	node := sc.view.NodeNamed(name)
	slots := sc.slotsOnNode(name)
	used := make([]slotWithTasks, 0, 2)
	for _, each := range slots {
		if !each.isUnused() {
			used = append(used, each)
		}
	}
	switch {
	case node == nil && len(slots) == 0:
		return // the node was removed, and its slots have been deleted
	case node == nil:
		sc.includeSlots(name, slots) // even the unused ones, as their rows have to be deleted
	case len(used) == 0 && !sc.getsNewSlot(node):
		return
	case len(used) == 1 && sc.canSkipOn(node, used[0]):
		sc.skip(last(used[0].tasks))
	default:
		sc.includeSlots(name, slots)
		sc.result.nodes = append(sc.result.nodes, node)
	}
}

func (sc *scanner) includeSlots(nodeName string, slots []slotWithTasks) {
	sc.result.slots = append(sc.result.slots, slots...)
	sc.result.nextFocus.Touch(state.SlotID(sc.svc.Id, nodeName)) // either slot makes the next plan read both
}

// canSkipOn is like canSkip for the only slot that is in use on a node.
func (sc *scanner) canSkipOn(node *api.Node, only slotWithTasks) bool {
	if !state.IsRegular(only.slot) || !sc.canSkip(only.slot, only.tasks) {
		return false
	}
	return last(only.tasks).NodeId == node.Id // otherwise it is on an earlier node that had the same name
}

func (sc *scanner) slotsOnNode(name string) (slots []slotWithTasks) {
	first := state.SlotID(sc.svc.Id, name)
	for _, id := range []string{first, state.OtherKey(first)} {
		if slot := sc.view.Slot(id); slot != nil {
			slots = append(slots, slotWithTasks{slot, sc.view.TasksIn(id)})
		}
	}
	return slots
}

// nodeNamesToRead returns the names of the nodes on which something may have changed, including removed ones.
func (sc *scanner) nodeNamesToRead() []string {
	names := map[string]bool{}
	if sc.focus != nil {
		for _, id := range sc.focus.slots {
			key := strings.TrimPrefix(id, state.SlotID(sc.svc.Id, ""))
			names[state.SlotNode(&api.Slot{Key: key})] = true
		}
	} else {
		for _, n := range sc.view.Nodes() {
			names[n.Name] = true
		}
		for _, slot := range sc.view.SlotsOf(sc.svc.Id) {
			names[state.SlotNode(slot)] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}
