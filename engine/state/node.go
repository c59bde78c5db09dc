package state

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// rememberRemoved is how long the cluster remembers a removed node: longer than any certificate
// that it might still hold is valid.
const rememberRemoved = 10 * 24 * time.Hour

// keptRemoved is how many of the most recently removed nodes are remembered even after rememberRemoved. A host that was
// off when it was removed may come back much later. And the certificates of removed engines don't expire if those still
// have a quorum among themselves, because they then renew them.
const keptRemoved = 256

// keepsRemoved is the command set since which keptRemoved applies.
const keepsRemoved = 12

// putNode creates a node, or replaces its row. A node keeps its first key: an empty key_digest
// leaves it as it is.
func (w *writer) putNode(n *api.Node) error {
	if n.GetId() == "" || n.Name == "" {
		return refuse(Invalid, "a node needs an id and a name")
	}
	if w.RemovedNode(n.Id) != nil {
		return refuse(InUse, "node %s was removed from the cluster: it joins again with a new id", n.Id)
	}
	if other := w.NodeNamed(n.Name); other != nil && other.Id != n.Id {
		return refuse(InUse,
			"node name %q is taken by node %s: if this is that node, check that the disk of its data folder is "+
				"mounted; otherwise choose another name (orch join --name, or name= in an inventory), "+
				"under which a host that has left keeps its volumes; or, if that host is gone, "+
				"remove it: orch node rm %s", n.Name, other.Id, n.Name)
	}
	n = proto.CloneOf(n)
	if old := w.Node(n.Id); old != nil {
		if n.KeyDigest != "" && old.KeyDigest != "" && n.KeyDigest != old.KeyDigest {
			return refuse(InUse, "node %s has another key: remove node %q first, or join with a new id", n.Id, old.Name)
		}
		if n.KeyDigest == "" {
			n.KeyDigest = old.KeyDigest
		}
		n.RoleSince = old.RoleSince
		if n.Role != old.Role {
			n.RoleSince = w.now // certificates with the former role are invalid from now on
		}
		n.VolumesUnreported = old.VolumesUnreported
		w.markCAExposed(old, n)
	} else if w.set >= KnowsWriters && exists(w.db.Prefix(volumeTable, "")) {
		// A new node's host may bring one of the cluster's volumes, which only its first reports will show.
		n.VolumesUnreported = []string{api.RuntimeDocker, api.RuntimeProcess}
	}
	w.joinMesh(n)
	w.put(nodeTable, n)
	return nil
}

// joinMesh allocates the mesh address of a node that has a mesh key.
func (w *writer) joinMesh(n *api.Node) {
	if n.MeshAddress == "" {
		n.MeshAddress = w.Node(n.Id).GetMeshAddress()
	}
	if n.MeshAddress == "" && n.Facts.GetPlane().GetMeshKey() != "" {
		n.MeshAddress = w.meshAddress(n.Id)
	}
}

// RemovedNode returns what the cluster remembers of a removed node, or nil.
func (v View) RemovedNode(id string) *api.RemovedNode {
	for _, gone := range v.Cluster().GetRemoved() {
		if gone.Id == id {
			return gone
		}
	}
	return nil
}

func (w *writer) removeNode(r *api.RemoveNode) error {
	n := w.Node(r.GetId())
	if n == nil {
		// An operator can still give up the volumes of a node that was removed earlier.
		if gone := w.RemovedNode(r.GetId()); gone != nil && r.AbandonVolumes {
			return w.abandonVolumes(gone.Id, gone.Name)
		}
		return refuse(NotFound, "no node %q", r.GetId())
	}
	w.deleteRowsWithoutData(n.Id) // first, so that only the others are abandoned
	if r.AbandonVolumes {
		if err := w.abandonVolumes(n.Id, n.Name); err != nil {
			return err
		}
	}
	w.delete(nodeTable, n)
	w.recordRemoval(n)
	w.markCAExposed(n, nil)
	return nil
}

// recordRemoval adds a node to the cluster's list of removed ones, and drops those that needn't be remembered any more.
func (w *writer) recordRemoval(n *api.Node) {
	old := w.Cluster()
	if old == nil {
		return
	}
	c := proto.CloneOf(old)
	c.Removed = nil
	for i, gone := range old.Removed {
		if gone.Id == n.Id {
			continue
		}
		isRecent := w.now.AsTime().Sub(gone.At.AsTime()) <= rememberRemoved
		// The list has the oldest first, and n takes one of the keptRemoved places.
		isAmongNewest := w.set >= keepsRemoved && len(old.Removed)-i < keptRemoved
		if isRecent || isAmongNewest || w.hasVolumesOnNode(gone.Id) {
			c.Removed = append(c.Removed, gone)
		}
	}
	gone := &api.RemovedNode{Id: n.Id, At: w.now, Name: n.Name}
	if w.set >= RecordsVolumes && n.Status == api.NodeDown {
		// This tells until when its volumes may have been written, and helps to recognize the host if it joins again.
		gone.DownSince = n.StatusSince
	}
	c.Removed = append(c.Removed, gone)
	w.put(clusterTable, c)
}

// hasVolumesOnNode reports whether the row of a volume, or a slot with a volume, still refers to a node.
func (v View) hasVolumesOnNode(id string) bool {
	return len(v.VolumesAt(id)) > 0 || len(v.HeldVolumesOn(id)) > 0
}

// setNode changes the fields of a node that the command sets.
func (w *writer) setNode(s *api.SetNode) error {
	old := w.Node(s.GetId())
	if old == nil {
		return refuse(NotFound, "no node %q", s.GetId())
	}
	if !slices.Contains([]string{"", api.NodeActive, api.NodePause, api.NodeDrain}, s.Availability) {
		return refuse(Invalid, "a node can be active, pause or drain, not %q", s.Availability)
	}
	if !slices.Contains([]string{"", api.RoleEngine, api.RoleAgent}, s.Role) {
		return refuse(Invalid, "a node's role is engine or agent, not %q", s.Role)
	}
	n := proto.CloneOf(old)
	if s.Status != "" && s.Status != n.Status {
		n.Status, n.StatusSince = s.Status, w.now
		n.StatusReason, n.StatusReasonPhrase = s.StatusReason, s.StatusReasonPhrase
	}
	if s.Availability != "" {
		if s.Availability != n.Availability && w.set >= KeepsProblems {
			n.AvailabilitySince = w.now
		}
		n.Availability = s.Availability
		// Once a drain has --stop, it keeps that until the node is no longer drained.
		n.DrainStops = n.Availability == api.NodeDrain && (n.DrainStops || s.DrainStops)
	}
	if s.Role != "" && s.Role != n.Role {
		n.Role, n.RoleSince = s.Role, w.now
		w.markCAExposed(old, n)
	}
	changeLabels(n, s.Labels)
	if s.Facts != nil {
		n.Facts = s.Facts
		w.joinMesh(n)
	}
	if s.EngineAddress != "" {
		n.EngineAddress = s.EngineAddress
	}
	if s.HostKey != "" {
		n.HostKey = s.HostKey
	}
	if s.PublicAddress != nil {
		n.PublicAddress = s.PublicAddress
	}
	w.recordOutages(old, n)   // compares the status and the facts, so it follows their changes
	if !proto.Equal(n, old) { // an unchanged row must not notify watchers
		w.put(nodeTable, n)
	}
	return nil
}

// changeLabels sets labels in n, a copy of a node's row. An empty value removes its label.
func changeLabels(n *api.Node, changes map[string]string) {
	for name, value := range changes {
		if n.Labels == nil {
			n.Labels = map[string]string{}
		}
		if value == "" {
			delete(n.Labels, name)
		} else {
			n.Labels[name] = value
		}
	}
}

// IsJoining reports whether a node has never connected. The state has such a node as down.
func IsJoining(n *api.Node) bool { return n.Status == api.NodeDown && n.Facts == nil }
