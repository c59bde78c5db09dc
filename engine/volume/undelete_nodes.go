package volume

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/prose"
)

// NodeWarnings says which slots can't start after an undelete, because the node of their data is down or takes no new
// tasks. That doesn't refuse the undelete: the operator may need to get away from the present data at once.
func NodeWarnings(before, after state.View, changed []*api.Volume) (warnings []string) {
	waiting := map[string][]string{} // the ids of slots, by the id of their node
	for _, row := range filter(after.VolumesOf(changed[0].Stack()), isLive) {
		node := after.Node(row.NodeId)
		if node == nil {
			continue // the wait of its tasks says that the node was removed
		}
		hasLeftTrash := before.Volume(row.Key()).InTrash()
		for _, slot := range after.VolumeUsers(row) {
			needsNewTask := hasLeftTrash || isStoppedByPause(before, changed, slot)
			if needsNewTask && isKeptFromStarting(after, slot, node) {
				waiting[node.Id] = append(waiting[node.Id], slot)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(waiting)) {
		slots := slices.Compact(slices.Sorted(slices.Values(waiting[id]))) // a slot may have several volumes
		warnings = append(warnings, nodeWarning(after.Node(id), prose.List(slots)))
	}
	return warnings
}

// isStoppedByPause reports whether an undelete stops the running task of a slot for the pause of its stack.
func isStoppedByPause(before state.View, changed []*api.Volume, slot string) bool {
	pauses := func(row *api.Volume) bool {
		return isLive(row) && slices.Contains(row.Pause.GetServices(), before.Slot(slot).GetServiceId())
	}
	return slices.ContainsFunc(changed, pauses) && slices.ContainsFunc(before.TasksIn(slot), state.Runs)
}

// isKeptFromStarting reports whether the state of a node keeps the next task of a slot from starting there. The
// exceptions are those that placement makes for a task that is tied to an inactive node.
func isKeptFromStarting(v state.View, slotID string, node *api.Node) bool {
	slot := v.Slot(slotID)
	if !state.IsRegular(slot) {
		return false // it only lasts for a rollout, or is being removed
	}
	if node.Status != api.NodeUp || node.DrainStops {
		return true
	}
	if v.UncommittedSource(slotID) == node.Id {
		return false // after an operation that has failed, a slot may stay on its source
	}
	if state.IsAsleep(v.Service(slot.ServiceId)) {
		return false // it may wake beside its data
	}
	return WhyClosed(node) != ""
}

func nodeWarning(node *api.Node, slots string) string {
	closed := WhyClosed(node)
	switch {
	case node.Status == api.NodeUp:
		return fmt.Sprintf("node %q is %s, so %s can't start until you run `orch node activate %[1]s`",
			node.Name, closed, slots)
	case closed != "":
		return fmt.Sprintf("node %q is down and %s, so %s can't start until it is back and you run "+
			"`orch node activate %[1]s`", node.Name, closed, slots)
	}
	return fmt.Sprintf("node %q is down, so %s can't start until it is back", node.Name, slots)
}

// WhyClosed returns "drained" or "paused" for a node that takes no new tasks, and otherwise "". n may be nil.
func WhyClosed(n *api.Node) string {
	if n.GetAvailability() == api.NodeDrain {
		return "drained"
	}
	if n.GetAvailability() == api.NodePause {
		return "paused"
	}
	return ""
}
