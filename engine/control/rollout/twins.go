package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Data belongs to slots by their numbers, so a surge must not renumber a service that has some. Each of its tasks runs
// in the twin of a slot instead (see state.TwinOf).

// isDataOfSlots reports whether a version has data that a slot with a new number might not get. That is all data but a
// folder with a single copy, or one that each node has for a global service.
func (s *step) isDataOfSlots(version string) bool {
	return slices.ContainsFunc(s.view.DataOf(s.svc.Id, version), func(d spec.Data) bool {
		return d.Kind != api.VolumeFolder || d.Writes && s.svc.Spec.Mode != api.ModeGlobal &&
			(api.PerTask(d.Name) || len(place.NewLedger(s.view).Rows(s.svc.Stack, d)) > 1)
	})
}

// usesTwins reports whether the slots of the rollout's surges are twins. The old version counts too, as a rollback has
// to find its data.
func (s *step) usesTwins() bool {
	switch {
	case s.svc.Spec.Mode == api.ModeGlobal:
		return false
	case len(s.surge) > 0:
		_, isTwin := state.TwinOf(s.surge[0].Id)
		return isTwin
	}
	return (s.isDataOfSlots(s.r.ToVersion) || s.isDataOfSlots(s.r.FromVersion)) && s.supportsTwins()
}

// supportsTwins reports whether the engines and all nodes that are up know twins. An older agent gives their containers
// names that Docker refuses.
func (s *step) supportsTwins() bool {
	isUp := func(n *api.Node) bool { return n.Status == api.NodeUp }
	return s.view.Cluster().GetVersion() >= state.HasTwins &&
		!slices.ContainsFunc(s.view.NodesBefore(state.HasTwins), isUp)
}

// whyNotBeside returns why what the new version mounts or uses allows no surge, or "".
func (s *step) whyNotBeside() string {
	const otherwise = "use a strategy without r.surge, such as the default one"
	task, hasData := s.svc.Spec.Task, s.isDataOfSlots(s.svc.Version)
	switch why := spec.Exclusive(task); {
	case why != "" && (hasData || s.r.Policy.GetOrder() != api.OrderStartFirst):
		ways := "set shared = True on the volume or bind if several tasks may write to it at once, mount it with " +
			"read_only = True, or "
		if spec.Exclusive(&api.TaskSpec{Mounts: task.Mounts}) == "" { // a device
			ways = ""
		}
		return fmt.Sprintf("no task may run beside another, since %s: %s", spec.Shown(why), ways+otherwise)
	case hasData && !s.supportsTwins():
		return "extra tasks can't use the service's data until all nodes are upgraded: run `orch upgrade`, or " +
			otherwise
	}
	return ""
}

// byFitness returns the slots in the order in which they get twins: first those that have yet to be updated, and among
// them those whose nodes take new tasks, and then those whose roles let them go first.
func (s *step) byFitness() []*api.Slot {
	turns := s.turns()
	rank := func(slot *api.Slot) (n int) {
		if slot.Version == s.target() {
			n += 2 * turnCount
		}
		if !takesTasks(s.view.Node(slot.NodeId)) {
			n += turnCount
		}
		return n + turns[slot.Id]
	}
	return slices.SortedStableFunc(slices.Values(s.slots), func(a, b *api.Slot) int {
		return cmp.Compare(rank(a), rank(b))
	})
}

func takesTasks(n *api.Node) bool {
	return n.GetStatus() == api.NodeUp && n.GetAvailability() == api.NodeActive
}

// adoptTwins gives the new version to the slots of ready twins. Each twin serves while its slot's task is replaced
// stop-first, so that needs no more room than the surge had.
func (s *step) adoptTwins(op *api.Op, twins []*api.Slot) {
	for _, twin := range twins {
		if n := s.view.Node(s.task(twin.Id, s.target()).NodeId); n.GetAvailability() != api.NodeActive {
			s.refuse(op, fmt.Sprintf("node %q has the data of %s, but takes no new tasks: run `orch node activate "+
				"%[1]s` or move the data, and deploy again", n.GetName(), Short(state.OtherKey(twin.Id))))
			return
		}
	}
	for _, twin := range twins {
		twin = gone(twin)
		if slot := s.view.Slot(state.OtherKey(twin.Id)); state.Declared(slot) {
			slot = proto.CloneOf(slot)
			slot.Version, slot.Order, slot.RolloutId = s.target(), api.OrderStopFirst, s.mark()
			twin.Order = api.OrderStartFirst // it stops after the slot's task has started
			op.Slots, s.out.Slots = append(op.Slots, slot.Id), append(s.out.Slots, slot)
		}
		op.Removed, s.out.Slots = append(op.Removed, twin.Id), append(s.out.Slots, twin)
	}
	s.end(op, true)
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
	switch n, last := len(journal), journal[len(journal)-1]; {
	case isTakeover(last):
		return &api.Op{Kind: api.OpWaitHealthy, Slots: last.Slots, Duration: s.r.Policy.GetMonitor(), Engine: true}
	case n > 1 && isTakeover(journal[n-2]) && !last.Ok:
		return &api.Op{Kind: api.OpFail, Policy: s.onFailure(), Reason: last.Reason, Engine: true}
	}
	return nil
}
