package rollout

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// recordSlots records the slots, their nodes and their count in the op "begin". A strategy is replayed for each op and
// must decide in the same way each time, so it sees this record instead of the state. A slot is where its newest live
// task is, and only the fields that strategies can read are copied.
func (s *step) recordSlots(op *api.Op) {
	op.Replicas = int32(len(s.participants()))
	op.Places = map[string]string{}
	seen := map[string]bool{}
	for _, slot := range s.slotsForStrategy() {
		op.Slots = append(op.Slots, slot.Id)
		node := ""
		for _, t := range s.view.TasksIn(slot.Id) {
			if state.Live(t) && t.NodeId != "" {
				node = t.NodeId
			}
		}
		n := s.view.Node(node)
		if n == nil {
			continue
		}
		op.Places[slot.Id] = node
		if !seen[node] {
			seen[node] = true
			op.Nodes = append(op.Nodes, &api.Node{Id: n.Id, Name: n.Name, Role: n.Role, Labels: n.Labels,
				Facts: &api.NodeFacts{Hostname: n.Facts.GetHostname(), Os: n.Facts.GetOs(), Arch: n.Facts.GetArch()}})
		}
	}
	slices.SortFunc(op.Nodes, func(a, b *api.Node) int { return strings.Compare(a.Id, b.Id) })
}

// slotsForStrategy returns the slots in the order in which the strategy gets them. For the default strategy with
// stop-first, broken slots come first: while web.3 is broken, min_available may not let the healthy web.1 stop. Other
// strategies get the slots by number, as they may rely on that order.
func (s *step) slotsForStrategy() []*api.Slot {
	if !spec.HasDefaultStrategy(s.rollout.Policy) || s.rollout.Policy.GetOrder() != api.OrderStopFirst {
		return s.participants()
	}
	var broken, others []*api.Slot
	for _, slot := range s.participants() {
		if s.isBroken(slot) {
			broken = append(broken, slot)
		} else {
			others = append(others, slot)
		}
	}
	return append(broken, others...)
}

// isBroken reports whether a slot has a task that is stuck, and none that serves. A slot that only autoscaling wants,
// and that never had room, isn't broken.
func (s *step) isBroken(slot *api.Slot) bool {
	tasks := s.view.TasksIn(slot.Id)
	if !slices.ContainsFunc(tasks, isStuck) || slices.ContainsFunc(tasks, state.IsServingReachable) {
		return false
	}
	return !s.view.IsExcess(s.svc, tasks)
}

// isStuck reports whether a task runs without being ready, follows failed attempts, or has no node.
func isStuck(t *api.Task) bool {
	if state.IsUnready(t) {
		return true
	}
	return state.Wanted(t) && (t.Failures > 0 || t.NodeId == "")
}

// awaitsScaling reports whether reconcile has yet to create or remove slots for the service's count. The first op waits
// for that, because it pins the slots for the strategy.
func (s *step) awaitsScaling() bool {
	if s.svc.Spec.Mode != api.ModeReplicated || s.rollout.Phase != api.PhaseForward {
		return false
	}
	return len(s.regularSlots()) != int(state.Replicas(s.svc))
}
