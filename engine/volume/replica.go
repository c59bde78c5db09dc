package volume

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// A replica, here, is a volume whose service can fill an empty copy from its other tasks, the peers.

// minReplicaDowntime is how long a node must have been down before its replicas are given up. The new, empty member
// has the name of the old one, which may only be cut off, and may hold a lease among its peers until that expires.
const minReplicaDowntime = 2 * time.Minute

// CheckReplicasOn returns why one of the replicas on a node, given by its id, shouldn't start empty now, or nil.
func CheckReplicasOn(v state.View, node string, now time.Time) error {
	for _, row := range v.VolumesAt(node) {
		if row.NodeId != node {
			continue // an operation is only bringing it here
		}
		if err := checkReplaceable(v, row, now); err != nil {
			return err
		}
	}
	return nil
}

// checkReplaceable returns why a replica shouldn't start empty now, or nil. Other rows pass.
func checkReplaceable(v state.View, row *api.Volume, now time.Time) error {
	if !v.IsReplicaVolume(row) || row.Unowned || row.InTrash() {
		return nil
	}
	if len(row.Slots) == 0 || IsUnused(v, row) {
		return nil // no task would start empty in its place
	}
	if !v.HasReadyPeer(row) {
		err := refuse(state.InUse, "cannot abandon volume %q: its service has no ready replica to fill it from; %s; "+
			"--force starts it empty anyway", row.Id, wayToAPeer(v, row))
		if !v.CanRefill(row) && v.HasBackup(row.Id) {
			return HasOnlyBackup.Refuse(row, err)
		}
		return err
	}
	// If the node is up and only the data is missing, lostAt is zero, so there is no wait.
	if down := now.Sub(lostAt(v, row.NodeId)); down < minReplicaDowntime {
		return refuse(state.InUse, "cannot abandon volume %q yet: node %q has only been down for %s, so its replica "+
			"may still be running; try again in %s, or pass --force if its host is switched off",
			row.Id, row.NodeName, span.Format(down.Truncate(time.Second)),
			span.Format(minReplicaDowntime-down.Truncate(time.Second)))
	}
	return nil
}

// wayToAPeer returns what to do about a lost replica whose service has no ready one. CanRefill says that a peer still
// has its data.
func wayToAPeer(v state.View, row *api.Volume) string {
	stack := row.Stack()
	switch {
	case v.CanRefill(row) && v.Stack(stack).Stopped:
		return "run `orch stack start " + stack + "`, which will keep waiting for this one, and try again once " +
			"another is ready"
	case v.CanRefill(row):
		return "try again once `orch ps " + stack + "` shows one, unless too few are left for that"
	}
	return "bring another replica back first"
}

// lostAt returns since when a node has been down or removed, or the zero time if it is up or long forgotten.
func lostAt(v state.View, node string) time.Time {
	if n := v.Node(node); n.GetStatus() == api.NodeDown {
		return n.StatusSince.AsTime()
	}
	for _, gone := range v.Cluster().GetRemoved() {
		if gone.Id == node {
			return lastUp(gone)
		}
	}
	return time.Time{}
}
