package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// adopt makes the tasks of a surge, which must be ready, the service's own. They run on unchanged, and slots of the old
// version are removed instead.
func (s *step) adopt(op *api.Op) {
	group := s.groupOf(op.Group)
	if len(group) == 0 && !s.isScaledToZero() {
		s.refuse(op, fmt.Sprintf("no surge %q", op.Group))
		return
	}
	// The slots on absent nodes stay in the surge, which is dropped in the end. At least one has to be ready.
	if present := filter(group, func(slot *api.Slot) bool { return !s.isLeftOut(slot) }); len(present) > 0 {
		group = present
	}
	for _, slot := range group {
		if t := s.wantedTask(slot.Id, s.target()); !state.IsServingReachable(t) {
			s.refuse(op, fmt.Sprintf("%s isn't ready%s", Short(slot.Id), s.because(t)))
			return
		}
	}
	if s.usesTwins() {
		s.adoptTwins(op, group)
		return
	}
	for _, slot := range group {
		slot = proto.CloneOf(slot)
		slot.Group = "" // a slot without a group is regular
		op.Slots = append(op.Slots, slot.Id)
		s.out.Slots = append(s.out.Slots, slot)
	}
	for _, slot := range s.displacedBy(group) {
		op.Removed = append(op.Removed, slot.Id)
		s.out.Slots = append(s.out.Slots, markedRemoved(slot))
	}
	s.markDone(op)
}

// displacedBy returns the slots that make way for adopted ones. For a global service, those are on the same nodes.
// Another service loses as many slots of the old version as exceed its count.
func (s *step) displacedBy(adopted []*api.Slot) []*api.Slot {
	if s.svc.Spec.Mode == api.ModeGlobal {
		nodes := map[string]bool{}
		for _, slot := range adopted {
			nodes[state.SlotNode(slot)] = true
		}
		return filter(s.regularSlots(), func(slot *api.Slot) bool { return nodes[state.SlotNode(slot)] })
	}
	old := s.outdatedSlots()
	slices.SortStableFunc(old, s.compareForRemoval)
	slices.SortStableFunc(old, s.turns().compare) // the holders of roles go last in any case
	surplus := max(len(s.regularSlots())+len(adopted)-int(state.Replicas(s.svc)), 0)
	return old[:min(surplus, len(old))]
}

// compareForRemoval puts the slots that don't serve first, and then the highest numbers.
func (s *step) compareForRemoval(a, b *api.Slot) int {
	return cmp.Or(falseFirst(s.serves(a, a.Version), s.serves(b, b.Version)), state.CompareSlots(b.Key, a.Key))
}

// adoptTwins gives the new version to the slots of ready twins. Each twin serves while its slot's task is replaced
// stop-first, so that needs no more room than the surge had.
func (s *step) adoptTwins(op *api.Op, twins []*api.Slot) {
	for _, twin := range twins {
		// The slot's task is going to stop first, and its successor couldn't start on a paused or drained node. adopt
		// has checked that each twin has a task.
		n := s.view.Node(s.wantedTask(twin.Id, s.target()).NodeId)
		if n.GetAvailability() != api.NodeActive {
			s.refuse(op, fmt.Sprintf("node %q has the data of %s, but takes no new tasks: run `orch node activate "+
				"%[1]s` or move the data, and deploy again", n.GetName(), Short(state.OtherKey(twin.Id))))
			return
		}
	}
	for _, twin := range twins {
		twin = markedRemoved(twin)
		if slot := s.view.Slot(state.OtherKey(twin.Id)); state.IsRegular(slot) {
			s.setTarget(slot, api.OrderStopFirst)
			op.Slots = append(op.Slots, slot.Id)
			// On a removed twin, this order is the mark of state.SlotStandingIn: it serves until the slot's new task
			// does. A twin whose slot was scaled away gets no mark, and simply stops.
			twin.Order = api.OrderStartFirst
		}
		op.Removed = append(op.Removed, twin.Id)
		s.out.Slots = append(s.out.Slots, twin)
	}
	s.markDone(op)
}

// isTakeover reports whether an op has adopted twins.
func isTakeover(op *api.Op) bool {
	return op.Kind == api.OpAdopt && slices.ContainsFunc(op.Removed, func(id string) bool {
		_, isTwin := state.TwinOf(id)
		return isTwin
	})
}

// awaitTakeover returns the op that follows an adoption of twins, or nil. The strategy takes the adopted slots for
// healthy, so it only continues once they are.
func (s *step) awaitTakeover(journal []*api.Op) *api.Op {
	last := journal[len(journal)-1]
	if isTakeover(last) {
		monitor := s.rollout.Policy.GetMonitor()
		return &api.Op{Kind: api.OpWaitHealthy, Slots: last.Slots, Duration: monitor, Engine: true}
	}
	lastAwaitedTakeover := len(journal) > 1 && isTakeover(journal[len(journal)-2])
	if lastAwaitedTakeover && !last.Ok {
		return s.failOp(last.Reason)
	}
	return nil
}
