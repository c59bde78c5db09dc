package rollout

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// replace sets the version of slots to the target. Reconcile decides how many of them are replaced
// at once, and when their old tasks stop.
func (s *step) replace(op *api.Op) {
	chosen := map[string]bool{}
	for _, id := range op.Slots {
		chosen[id] = true
	}
	for _, slot := range s.slots {
		if chosen[slot.Id] {
			s.setTarget(slot, op.Order)
		}
	}
	s.end(op, true)
}

// setTarget gives a slot the target version, and the order in which its task is replaced.
func (s *step) setTarget(slot *api.Slot, order string) {
	slot = proto.CloneOf(slot)
	slot.Version = s.target()
	slot.Order = order
	slot.RolloutId = s.generationID() // its new tasks inherit this, so their failures count for this rollout
	s.out.Slots = append(s.out.Slots, slot)
}

// inOrder returns the slots in the order in which the strategy gets them. For the default strategy with stop-first,
// broken slots come first: while web.3 is broken, min_available may not let the healthy web.1 stop. Other strategies
// get the slots by number, as they may rely on that order.
func (s *step) inOrder() []*api.Slot {
	if !OnlyReplacesSlots(s.rollout.Policy) || s.rollout.Policy.GetOrder() != api.OrderStopFirst {
		return s.slots
	}
	var broken, others []*api.Slot
	for _, slot := range s.slots {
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

// pin records the slots, their nodes and their count in the op "begin". A strategy is replayed for each op and must
// decide in the same way each time, so it sees this record instead of the state. A slot's node is that of its newest
// live task, and only the fields that strategies can read are copied.
func (s *step) pin(op *api.Op) {
	op.Replicas = int32(len(s.slots))
	op.Places = map[string]string{}
	seen := map[string]bool{}
	for _, slot := range s.inOrder() {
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
