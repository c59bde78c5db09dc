package rollout

import (
	"cmp"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/presence"
	"orch/engine/volume/place"
)

// Data belongs to slots by their numbers, so a surge must not renumber a service that has some. Each of its tasks runs
// in the twin of a slot instead (see state.TwinOf).
//
// For example, the canary web.2+ runs beside web.2, on the same volume. Once it is adopted, it serves while the task of
// web.2 is replaced, and then stops. That is called a takeover.

// isDataOfSlots reports whether a version has data that a slot with a new number might not get. Each volume is such
// data. A folder on the host only is if a replicated service writes to it, and its slots may have different ones: its
// path is named after the slot, or several nodes have a copy.
func (s *step) isDataOfSlots(version string) bool {
	return slices.ContainsFunc(s.view.DataOf(s.svc.Id, version), func(d spec.Data) bool {
		if d.Kind != api.VolumeFolder {
			return true
		}
		if !d.Writes || s.svc.Spec.Mode == api.ModeGlobal {
			return false
		}
		return api.PerTask(d.Name) || len(place.NewLedger(s.view).Rows(s.svc.Stack, d)) > 1
	})
}

// usesTwins reports whether the slots of the rollout's surges are twins. The old version counts too, as a rollback has
// to find its data.
func (s *step) usesTwins() bool {
	switch {
	case s.svc.Spec.Mode == api.ModeGlobal:
		return false // its surge takes the second place on each node (web.n1+), so nothing is renumbered
	case len(s.surgeSlots()) > 0: // all surges of a rollout are of the same kind
		return state.SlotRoleOf(s.surgeSlots()[0]) == state.SlotTwin
	}
	// Without support for twins, whyResourcesForbidSurge refuses the surge if the new version has data. If only the old
	// one has, the surge gets numbered slots.
	return (s.isDataOfSlots(s.rollout.ToVersion) || s.isDataOfSlots(s.rollout.FromVersion)) && s.supportsTwins()
}

// supportsTwins reports whether the engines and all nodes that are up know twins. An older agent gives their containers
// names that Docker refuses.
func (s *step) supportsTwins() bool {
	isUp := func(n *api.Node) bool { return n.Status == api.NodeUp }
	return s.view.Cluster().GetVersion() >= state.HasTwins &&
		!slices.ContainsFunc(s.view.NodesBefore(state.HasTwins), isUp)
}

// whyResourcesForbidSurge returns why the mounts or devices of the new version allow no surge, or "".
func (s *step) whyResourcesForbidSurge() string {
	const useOtherStrategy = "use a strategy without r.surge, such as the default one"
	task := s.svc.Spec.Task
	hasData := s.isDataOfSlots(s.svc.Version)
	// With an exclusive resource, the default order is stop-first, so start-first means that tasks may overlap on it.
	// That is enough for a device or a folder with a single copy, but data that belongs to slots has to be shared.
	acceptsOverlap := !hasData && s.rollout.Policy.GetOrder() == api.OrderStartFirst
	if exclusive := spec.WhyExclusive(task); exclusive != "" && !acceptsOverlap {
		advice := useOtherStrategy
		// Asking about the mounts alone tells whether sharing them could help.
		if hasExclusiveMount := spec.WhyExclusive(&api.TaskSpec{Mounts: task.Mounts}) != ""; hasExclusiveMount {
			advice = "set shared = True on the volume or bind if several tasks may write to it at once, mount it " +
				"with read_only = True, or " + useOtherStrategy
		}
		if len(spec.ImageVolumePaths(task)) > 0 {
			advice = spec.ImageVolumesOptOut(s.rollout.To) + " if its image's data may be lost, or " + useOtherStrategy
		}
		return fmt.Sprintf("no task may run beside another, since %s: %s", spec.Shown(exclusive), advice)
	}
	// This includes a global service, whose second slot on a node uses the data of the first, as a twin does.
	if hasData && !s.supportsTwins() {
		return "extra tasks can't use the service's data until all nodes are upgraded: run `orch upgrade`, or " +
			useOtherStrategy
	}
	return ""
}

// slotsForTwins returns the slots in the order in which they get twins: first those that have yet to be updated, and
// among them those whose nodes take new tasks, and then those whose roles let them go first.
func (s *step) slotsForTwins() []*api.Slot {
	isUpdated := func(slot *api.Slot) bool { return slot.Version == s.target() }
	// A twin has to run on the node with its slot's data.
	isBlocked := func(slot *api.Slot) bool { return !s.takesTasks(slot.NodeId) }
	turns := s.turns()
	return slices.SortedStableFunc(slices.Values(s.regularSlots()), func(a, b *api.Slot) int {
		return cmp.Or(
			falseFirst(isUpdated(a), isUpdated(b)),
			falseFirst(isBlocked(a), isBlocked(b)),
			turns.compare(a, b),
		)
	})
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

func (s *step) takesTasks(nodeID string) bool {
	return presence.Check(s.view, nodeID, presence.ToStart(s.svc.Spec)) == nil
}
