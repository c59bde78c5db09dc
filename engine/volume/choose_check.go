package volume

import (
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// checkCanReplace returns an error if a chosen copy can't take the place of its rivals now.
func checkCanReplace(v state.View, chosen *api.Volume, rivals []*api.Volume) error {
	if err := checkIdle(slices.DeleteFunc(slices.Clone(rivals), isReversible)...); err != nil {
		return err
	}
	if err := checkIdle(chosen); err != nil {
		return err
	}
	if err := checkFormer(v, chosen); err != nil {
		return err
	}
	// No copy may go to the trash for one whose data is absent. Without rivals, nothing is given up, so an undelete may
	// bring back even a row whose node was removed.
	if len(rivals) == 0 {
		return nil
	}
	return checkPresent(v, chosen)
}

// checkNotPartialSnapshot returns an error if a row is a snapshot that hasn't been filled.
func checkNotPartialSnapshot(row *api.Volume) error {
	if state.IsIncomplete(row) {
		return refuse(state.InUse, "generation %d of volume %q is a snapshot that isn't complete, so it can't be used",
			row.Generation, row.Id)
	}
	return nil
}

// checkPresent returns an error unless a copy's data is on a node of the cluster.
func checkPresent(v state.View, row *api.Volume) error {
	if err := checkNotPartialSnapshot(row); err != nil {
		return err
	}
	what := fmt.Sprintf("volume %q", row.Id)
	if row.InTrash() { // the volume itself may be in use on another node
		what = "the copy of " + what + " in the trash"
	}
	switch {
	case v.Node(row.NodeId) == nil:
		return refuse(state.InUse, "%s is on node %q, which was removed: join its host again first", what, row.NodeName)
	case row.Missing:
		return refuse(state.InUse, "%s is gone from node %q: put it back first", what, row.NodeName)
	case !row.Exists && !row.Unowned:
		return refuse(state.InUse, "volume %q on node %q has no data yet",
			row.Id, row.NodeName)
	}
	return nil
}

// checkFormer returns an error if a row stands for a Docker volume from before orch (`formerly`) that can't be adopted:
// its agent is too old, or another volume already uses that Docker volume.
func checkFormer(v state.View, row *api.Volume) error {
	if row.Former == "" {
		return nil
	}
	if HasOldAgent(v, row) {
		return refuse(state.InUse, "cannot use the Docker volume %q: the agent of node %q is too old for that; "+
			"upgrade it, or declare volume(%[1]q, external = True)", row.Former, row.NodeName)
	}
	for _, c := range v.VolumesAt(row.NodeId) {
		if c.Id == row.Id || c.InTrash() {
			continue
		}
		usesAsExternal := c.Kind == api.VolumeExternal && c.Name() == row.Former && len(v.VolumeUsers(c)) > 0
		hasAdopted := c.Adopted && c.Former == row.Former
		if usesAsExternal || hasAdopted {
			return refuse(state.InUse, "the Docker volume %q on node %q already has the data of volume %q: "+
				"`orch volume abandon %s --node %[2]s` lets the tasks start on an empty one",
				row.Former, row.NodeName, c.Id, row.Id)
		}
	}
	return nil
}
