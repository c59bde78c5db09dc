package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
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
			slot = proto.CloneOf(slot)
			slot.Version, slot.Order, slot.RolloutId = s.target(), op.Order, s.mark()
			s.out.Slots = append(s.out.Slots, slot)
		}
	}
	s.end(op, true)
}

// groupOf returns the slots of a surge.
func (s *step) groupOf(name string) []*api.Slot {
	return slices.DeleteFunc(slices.Clone(s.surge), func(slot *api.Slot) bool { return slot.Group != name })
}

// grow brings a surge to its count: tasks of the new version beside the slots, for which no other
// task has to stop. Existing ones stay. The op stays open until there are free places for all.
func (s *step) grow(op *api.Op) {
	have := s.groupOf(op.Group)
	want := int(op.Count)
	most, err := spec.Amount(s.svc.Spec.GetUpdate().GetMaxSurge(), len(s.slots))
	if s.svc.Spec.GetUpdate().GetMaxSurge() == "" {
		most, err = len(s.slots), nil
	}
	switch why := s.whyNotBeside(); {
	case err != nil:
		s.refuse(op, "max_surge "+err.Error())
	case s.svc.Spec.AtMostOne:
		s.refuse(op, "no task may run beside another, since the service has at_most_one: use r.replace")
	case len(s.surge)-len(have)+want > most:
		beside := len(s.surge) - len(have) + want
		s.refuse(op, fmt.Sprintf("max_surge allows %s beside the slots, not %d", counted(most, "task"), beside))
	case why != "":
		s.refuse(op, why)
	case len(s.surge)-len(have)+want > len(s.slots) && s.usesTwins():
		s.refuse(op, "each extra task uses the data of one replica, and the service has only "+
			counted(len(s.slots), "replica"))
	}
	if op.EndedAt != nil {
		return
	}
	for _, slot := range have[min(want, len(have)):] {
		s.out.Slots = append(s.out.Slots, gone(slot))
	}
	have = have[:min(want, len(have))]
	keys := s.freeKeys(want - len(have))
	if len(keys) < want-len(have) {
		s.out.Slots = nil
		if s.svc.Spec.Mode == api.ModeGlobal && want <= len(s.slots) || s.usesTwins() {
			return // stopping tasks still have the places: the op stays open
		}
		s.refuse(op, fmt.Sprintf("there are only %d nodes for it, not %d", len(keys)+len(have), want))
		return
	}
	op.Slots = append(op.Slots, ids(have)...)
	for _, key := range keys {
		slot := &api.Slot{
			Id: state.SlotID(s.svc.Id, key), ServiceId: s.svc.Id, Key: key,
			Version: s.target(), Group: op.Group, RolloutId: s.mark(),
		}
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, slot)
	}
	s.end(op, true)
}

// gone returns a copy of a slot that is marked as removed.
func gone(slot *api.Slot) *api.Slot {
	slot = proto.CloneOf(slot)
	slot.Removed, slot.Group = true, ""
	return slot
}

// freeKeys returns the keys of up to n slots without tasks: the lowest free numbers, twins, or, for a
// global service, the second slot on a node.
func (s *step) freeKeys(n int) []string {
	taken := map[string]bool{}
	for _, slot := range s.view.SlotsOf(s.svc.Id) {
		taken[slot.Key] = !slot.Removed || slices.ContainsFunc(s.view.TasksIn(slot.Id), state.Live)
	}
	var keys []string
	if slots, twins := s.slots, s.usesTwins(); twins || s.svc.Spec.Mode == api.ModeGlobal {
		if twins {
			slots = s.byFitness()
		}
		beside := map[string]bool{}
		for _, slot := range s.surge {
			beside[state.SlotNode(slot)] = true
		}
		for _, slot := range slots {
			other := state.OtherKey(slot.Key)
			if !beside[state.SlotNode(slot)] && !taken[other] && len(keys) < n {
				keys = append(keys, other)
			}
		}
		return keys
	}
	for i := 1; len(keys) < n; i++ {
		if key := strconv.Itoa(i); !taken[key] {
			keys = append(keys, key)
		}
	}
	return keys
}

// adopt makes the tasks of a surge, which must be ready, the service's own. They run on unchanged,
// and slots of the old version are removed instead.
func (s *step) adopt(op *api.Op) {
	group := s.groupOf(op.Group)
	if len(group) == 0 {
		s.refuse(op, fmt.Sprintf("no surge %q", op.Group))
		return
	}
	for _, slot := range group {
		if t := s.task(slot.Id, s.target()); !ready(t) {
			s.refuse(op, fmt.Sprintf("%s isn't ready%s", Short(slot.Id), s.because(t)))
			return
		}
	}
	if s.usesTwins() {
		s.adoptTwins(op, group)
		return
	}
	nodes := map[string]bool{}
	for _, slot := range group {
		nodes[state.SlotNode(slot)] = true
		slot = proto.CloneOf(slot)
		slot.Group = ""
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, slot)
	}
	old := s.remaining()
	if s.svc.Spec.Mode == api.ModeGlobal {
		old = slices.DeleteFunc(slices.Clone(s.slots), func(slot *api.Slot) bool {
			return !nodes[state.SlotNode(slot)]
		})
	} else {
		rank := map[bool]int{true: 1}
		slices.SortStableFunc(old, func(a, b *api.Slot) int { // slots that don't serve first, then the highest numbers
			return cmp.Or(rank[s.serves(a, a.Version)]-rank[s.serves(b, b.Version)], state.CompareSlots(b.Key, a.Key))
		})
		slices.SortStableFunc(old, s.turns().compare)
		surplus := len(s.slots) + len(group) - int(state.Replicas(s.svc))
		old = old[:max(min(surplus, len(old)), 0)]
	}
	for _, slot := range old {
		op.Removed = append(op.Removed, slot.Id)
		s.out.Slots = append(s.out.Slots, gone(slot))
	}
	s.end(op, true)
}

// drop removes a surge.
func (s *step) drop(op *api.Op) {
	for _, slot := range s.groupOf(op.Group) {
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, gone(slot))
	}
	s.end(op, true)
}

// inOrder returns the slots in the order in which the strategy gets them. The default strategy has to repair broken
// slots first if it stops tasks first, as no healthy task can be spared until then. Others may rely on the numbers.
func (s *step) inOrder() []*api.Slot {
	if !IsPlain(s.r.Policy) || s.r.Policy.GetOrder() != api.OrderStopFirst {
		return s.slots
	}
	isStuck := func(t *api.Task) bool {
		return state.IsUnready(t) || state.Wanted(t) && (t.Failures > 0 || t.NodeId == "")
	}
	var broken, others []*api.Slot
	for _, slot := range s.slots {
		tasks := s.view.TasksIn(slot.Id)
		if slices.ContainsFunc(tasks, isStuck) && !slices.ContainsFunc(tasks, ready) && !s.view.IsExcess(s.svc, tasks) {
			broken = append(broken, slot)
		} else {
			others = append(others, slot)
		}
	}
	return append(broken, others...)
}

// pin records in the journal what a strategy knows of the slots until it ends.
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
