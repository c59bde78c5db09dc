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

// From the command set keepsRemoved on, the newest keptRemoved are remembered at any age. A host that was off when it
// was removed may come back much later, and removed engines that have a quorum among them renew their certificates.
const keepsRemoved, keptRemoved = 12, 256

// putNode creates a node, or replaces its row. A node keeps its first key: an empty key_digest
// leaves it as it is.
func (w *writer) putNode(n *api.Node) error {
	if n.GetId() == "" || n.Name == "" {
		return refuse(Invalid, "a node needs an id and a name")
	}
	for _, gone := range w.Cluster().GetRemoved() {
		if gone.Id == n.Id {
			return refuse(InUse, "node %s was removed from the cluster: it joins again with a new id", n.Id)
		}
	}
	if other := w.NodeNamed(n.Name); other != nil && other.Id != n.Id {
		return refuse(InUse,
			"node name %q is taken by node %s: choose another (orch join --name, or name= in an inventory), "+
				"under which a host that has left keeps its volumes; or, if that host is gone, "+
				"remove it: orch node rm %s", n.Name, other.Id, n.Name)
	}
	if old := w.Node(n.Id); old != nil {
		if n.KeyDigest != "" && old.KeyDigest != "" && n.KeyDigest != old.KeyDigest {
			return refuse(InUse, "node %s has another key: remove node %q first, or join with a new id", n.Id, old.Name)
		}
		n = proto.CloneOf(n)
		if n.KeyDigest == "" {
			n.KeyDigest = old.KeyDigest
		}
		if n.RoleSince = old.RoleSince; n.Role != old.Role {
			n.RoleSince = w.now
		}
	}
	n = proto.CloneOf(n)
	if old := w.Node(n.Id); old != nil {
		n.VolumesUnreported = old.VolumesUnreported
	} else if w.set >= KnowsWriters && exists(w.db.Prefix(volumeTable, "")) { // its host may bring one of them
		n.VolumesUnreported = []string{api.RuntimeDocker, api.RuntimeProcess}
	}
	w.join(n)
	w.put(nodeTable, n)
	return nil
}

// join allocates the mesh address of a node that has a mesh key.
func (w *writer) join(n *api.Node) {
	if n.MeshAddress == "" {
		n.MeshAddress = w.Node(n.Id).GetMeshAddress()
	}
	if n.MeshAddress == "" && n.Facts.GetPlane().GetMeshKey() != "" {
		n.MeshAddress = w.meshAddress(n.Id)
	}
}

func (w *writer) removeNode(r *api.RemoveNode) error {
	n := w.Node(r.GetId())
	if n == nil {
		is := func(gone *api.RemovedNode) bool { return gone.Id == r.GetId() }
		i := slices.IndexFunc(w.Cluster().GetRemoved(), is)
		if i < 0 || !r.AbandonVolumes {
			return refuse(NotFound, "no node %q", r.GetId())
		}
		return w.abandonVolumes(r.Id, w.Cluster().Removed[i].Name)
	}
	w.forgetVolumesOn(n.Id)
	if r.AbandonVolumes {
		if err := w.abandonVolumes(n.Id, n.Name); err != nil {
			return err
		}
	}
	w.delete(nodeTable, n)
	old := w.Cluster()
	if old == nil {
		return nil
	}
	c := proto.CloneOf(old)
	c.Removed = nil
	for i, gone := range old.Removed {
		recent := w.now.AsTime().Sub(gone.At.AsTime()) <= rememberRemoved ||
			w.set >= keepsRemoved && len(old.Removed)-i < keptRemoved
		if gone.Id != n.Id && (recent || len(w.VolumesAt(gone.Id)) > 0 || len(w.VolumesOn(gone.Id)) > 0) {
			c.Removed = append(c.Removed, gone)
		}
	}
	gone := &api.RemovedNode{Id: n.Id, At: w.now, Name: n.Name}
	if w.set >= RecordsVolumes && n.Status == api.NodeDown {
		gone.DownSince = n.StatusSince
	}
	c.Removed = append(c.Removed, gone)
	w.put(clusterTable, c)
	return nil
}

func (w *writer) setNode(s *api.SetNode) error {
	old := w.Node(s.GetId())
	if old == nil {
		return refuse(NotFound, "no node %q", s.GetId())
	}
	switch s.Availability {
	case "", api.NodeActive, api.NodePause, api.NodeDrain:
	default:
		return refuse(Invalid, "a node can be active, pause or drain, not %q", s.Availability)
	}
	switch s.Role {
	case "", api.RoleEngine, api.RoleAgent:
	default:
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
		n.DrainStops = n.Availability == api.NodeDrain && (n.DrainStops || s.DrainStops)
	}
	if s.Role != "" && s.Role != n.Role {
		n.Role, n.RoleSince = s.Role, w.now
	}
	for k, v := range s.Labels {
		if n.Labels == nil {
			n.Labels = map[string]string{}
		}
		if n.Labels[k] = v; v == "" {
			delete(n.Labels, k)
		}
	}
	if s.Facts != nil {
		n.Facts = s.Facts
		w.join(n)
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
	w.recordOutages(old, n)
	if !proto.Equal(n, old) { // an unchanged row must not notify watchers
		w.put(nodeTable, n)
	}
	return nil
}
