package reconcile

import (
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// A global service is planned for node by node: the two slots that are named after a node are loaded together, or not
// at all. They are left out if one is quiet and the other unused, or if both are unused and the node wants no task.
//
// On node n1, those slots are "web.n1" and "web.n1+". One is the regular slot, and the other is free for a surge. A
// slot is quiet if it has one task that stays as it is, and unused if it is removed and has no tasks.

// loadBusyNodes loads the slots of a global service that may change, and adds them to next, so that the next plan reads
// them again. focus has the slots that this plan has to read, or is nil for all.
func (s *service) loadBusyNodes(focus, next *Focus) {
	regular := s.view.Declared(s.svc.Id)               // the number of regular slots
	s.quiet = quietSlots{count: regular, byNode: true} // the busy ones are subtracted below
	next.size = regular
	test := s.newQuietTest()
	var busy []slotWithTasks
	for _, name := range s.nodeNames(focus) {
		node := s.view.NodeNamed(name) // nil if it was removed
		slots := s.slotsOnNode(name)
		if s.staysEmpty(node, slots) {
			continue
		}
		if t := test.quietTaskOn(node, slots); t != nil {
			s.countQuiet(t, next)
			continue
		}
		next.Touch(state.SlotID(s.svc.Id, name)) // either slot of a node makes the next plan read both
		busy = append(busy, slots...)
		if node != nil {
			s.quiet.busyNodes = append(s.quiet.busyNodes, node)
		}
	}
	// A plan that reads everything gets nodes and slots by id, and this one must come out the same.
	slices.SortFunc(s.quiet.busyNodes, func(a, b *api.Node) int { return strings.Compare(a.Id, b.Id) })
	slices.SortFunc(busy, func(a, b slotWithTasks) int { return strings.Compare(a.slot.Id, b.slot.Id) })
	for _, b := range busy {
		s.load(b.slot, b.tasks)
		if state.Declared(b.slot) {
			s.quiet.count--
		}
	}
}

// slotsOnNode returns those of a node's two slots that exist, such as "web.n1" and "web.n1+".
func (s *service) slotsOnNode(name string) (slots []slotWithTasks) {
	first := state.SlotID(s.svc.Id, name)
	for _, id := range []string{first, state.OtherKey(first)} {
		if slot := s.view.Slot(id); slot != nil {
			slots = append(slots, slotWithTasks{slot, s.view.TasksIn(id)})
		}
	}
	return slots
}

// staysEmpty reports whether there is nothing to create or to clean up for a node.
func (s *service) staysEmpty(node *api.Node, slots []slotWithTasks) bool {
	if node == nil {
		return len(slots) == 0 // even the unused slots of a removed node have to be deleted
	}
	for _, each := range slots {
		if !isUnused(each.slot, each.tasks) {
			return false
		}
	}
	return !s.isEligible(node)
}

// quietTaskOn returns the task of a node on which only one slot is in use, if that is regular and quiet; or nil.
func (q quietTest) quietTaskOn(node *api.Node, slots []slotWithTasks) *api.Task {
	var used []slotWithTasks
	for _, each := range slots {
		if !isUnused(each.slot, each.tasks) {
			used = append(used, each)
		}
	}
	if node == nil || len(used) != 1 {
		return nil
	}
	only := used[0]
	if !state.Declared(only.slot) || !q.isQuiet(only.slot, only.tasks) {
		return nil
	}
	t := last(only.tasks)
	// Slots are named after nodes, so the task may be on an earlier node that had the same name.
	if t.NodeId != node.Id {
		return nil
	}
	return t
}

// nodeNames returns the names of the nodes whose slots are in a focus; for nil, of all nodes and of removed ones that
// still have slots.
func (s *service) nodeNames(f *Focus) []string {
	names := map[string]bool{}
	if f != nil {
		for _, id := range f.slots {
			key := strings.TrimPrefix(id, state.SlotID(s.svc.Id, ""))
			names[state.SlotNode(&api.Slot{Key: key})] = true
		}
	} else {
		for _, n := range s.view.Nodes() {
			names[n.Name] = true
		}
		for _, slot := range s.view.SlotsOf(s.svc.Id) {
			names[state.SlotNode(slot)] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// nodesToPlan returns the nodes whose slots weren't left out, by id.
func (s *service) nodesToPlan() []*api.Node {
	if s.quiet.byNode {
		return s.quiet.busyNodes
	}
	return s.view.Nodes()
}
