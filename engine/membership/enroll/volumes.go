package enroll

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// HoldsVolumes returns an error that lists the data on a node and the slots that use it, or nil if there is none.
func HoldsVolumes(v state.View, node string) error {
	n := v.Node(node)
	if !v.Cluster().GetVolumesRecorded() {
		var all []string
		for _, held := range v.VolumesOn(node) {
			all = append(all, fmt.Sprintf("%q of %s", held.Volume, held.Slot))
		}
		return holds(n, all, "save it first, or give it up with --abandon-volumes")
	}
	var all []string
	var movable, unused, perNode, saved, replica *api.Volume
	for _, row := range v.VolumesAt(node) {
		if row.NodeId != node || !v.HoldsData(row) {
			continue
		}
		isOwn := func(b *api.Backup) bool { return b.Copy == row.NodeName && b.ExpiredAt == nil }
		if n.GetStatus() != api.NodeUp && row.PerNode && slices.ContainsFunc(v.BackupsOf(row.Id), isOwn) {
			continue // its row stays, and only a new node of this name can recover it
		}
		if v.CanRefill(row) {
			replica = row
		} else if !row.PerNode && v.HasBackup(row.Id) {
			saved = row
		}
		users := v.VolumeUsers(row)
		if len(users) == 0 {
			all, unused = append(all, fmt.Sprintf("%q (not in use)", row.Id)), row
		} else {
			all = append(all, fmt.Sprintf("%q of %s", row.Name(), strings.Join(users, " and ")))
		}
		if row.PerNode {
			perNode = row
		} else {
			movable = row
		}
	}
	if n.GetStatus() != api.NodeUp && replica != nil {
		return holds(n, all, fmt.Sprintf("bring the node back; if it is gone for good, run "+
			"`orch volume abandon --replicas --node %s` first", n.GetName()))
	}
	if n.GetStatus() != api.NodeUp && saved != nil {
		return holds(n, all, fmt.Sprintf("bring the node back; "+rejoinAdvice+"; if it is gone for good, run "+
			"`orch volume recover %s` first; --abandon-volumes lets the tasks start on empty volumes instead",
			saved.Id))
	}
	if n.GetStatus() != api.NodeUp {
		return holds(n, all, fmt.Sprintf("bring the node back, so that `orch node drain %s --volumes` can move it; "+
			rejoinAdvice+"; only if the data is lost, give it up with --abandon-volumes", n.GetName()))
	}
	var ways []string
	if movable != nil {
		ways = append(ways, fmt.Sprintf("`orch node drain %s --volumes` moves it to other nodes, `orch volume "+
			"move %s` moves one volume, and `orch volume export %[2]s` saves a copy", n.Name, movable.Id))
	}
	if perNode != nil {
		ways = append(ways, fmt.Sprintf("the volumes of global services don't move, but `orch volume export %s "+
			"--node %s` saves a copy", perNode.Id, n.Name))
	}
	if unused != nil {
		ways = append(ways, fmt.Sprintf("`orch volume rm %s --node %s` removes one that isn't needed", unused.Id,
			n.Name))
	}
	return holds(n, all, strings.Join(append(ways, "or give it up with --abandon-volumes"), "; "))
}

// holdsNeededReplica returns an error if a node has a replica whose service has too few other ready ones.
func holdsNeededReplica(v state.View, node string) error {
	for _, row := range v.VolumesAt(node) {
		if row.NodeId != node || !row.Exists || !v.IsReplica(row) {
			continue
		}
		for _, slot := range v.VolumeUsers(row) {
			id, _, _ := strings.Cut(slot, ".")
			serving, out := v.Peers(id, row.Slots)
			least := min(v.MinAvailable(v.Service(id), v.Declared(id)), len(serving)+len(out))
			if len(serving) < max(least, 1) {
				return fmt.Errorf("cannot abandon volume %q: %s has too few other ready replicas; try again once "+
					"`orch ps %[2]s` shows them, or give it up anyway with `orch node rm %s --abandon-volumes --force`",
					row.Id, id, row.NodeName)
			}
		}
	}
	return nil
}

func holds(n *api.Node, volumes []string, advice string) error {
	if len(volumes) == 0 {
		return nil
	}
	if count := len(volumes); count > 10 {
		volumes = append(volumes[:10], fmt.Sprintf("%d more", count-10))
	}
	return fmt.Errorf("node %q holds data that would be lost to the cluster: volume %s; %s",
		n.GetName(), strings.Join(volumes, ", "), advice)
}

// rejoinAdvice says how to get at the volumes of a node that can't come back, because its host has left by force.
const rejoinAdvice = "if its host has left the cluster, orch finds the data once you join it again " +
	"under another name, as a worker with the same labels"
