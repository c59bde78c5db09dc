package clusterapi

import (
	"context"
	"time"

	"orch/engine/api"
	"orch/engine/api/apiconnect"
	"orch/engine/clusterapi/draft"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume"
)

// How long nodes may take to say which of their volumes are empty, and to measure them too.
const (
	inspectTimeout = time.Second
	measureTimeout = 5 * time.Second
)

// sizing says whether nodes measure their volumes, which takes longer.
type sizing bool

const (
	withSizes    sizing = true
	withoutSizes sizing = false
)

// findDetachedData returns the data that services would no longer have at their mounts after a draft. If the rows
// suggest that there is any, it asks the nodes, because rows have no sizes and are seconds behind the disks.
//
// For example, a playbook that changes db's mount from volume "data" to "data2" detaches "data", and db would start
// empty. Draft.Detached decides that. Its callback returns what a row's node says about the volume, or nil if that is
// unknown.
func (s *Server) findDetachedData(ctx context.Context, d *draft.Draft, sizes sizing) []*api.DetachedData {
	v := s.Store.View()
	// The first pass goes by the rows alone, and collects those that it would like to know more about.
	var rows []*api.Volume
	suspected := d.Detached(v, func(row *api.Volume) *api.HostVolume {
		rows = append(rows, row)
		return nil
	})
	if len(suspected) == 0 || !v.Cluster().GetVolumesRecorded() {
		return suspected
	}
	return d.Detached(v, s.inspectVolumes(ctx, v, rows, sizes).copyOf)
}

// heldVolumes are the volumes that nodes have reported, by node id.
type heldVolumes map[string][]*api.HostVolume

// copyOf returns what the node of a row has reported about it, or nil.
func (held heldVolumes) copyOf(row *api.Volume) *api.HostVolume {
	for _, onDisk := range held[row.NodeId] {
		if volume.IdentityOfHeld(onDisk) == volume.IdentityOf(row) {
			return onDisk
		}
	}
	return nil
}

// inspectVolumes returns the volumes on the nodes of some rows. It leaves out nodes that don't answer.
func (s *Server) inspectVolumes(ctx context.Context, v state.View, rows []*api.Volume, sizes sizing) heldVolumes {
	timeout := inspectTimeout
	if sizes == withSizes {
		timeout = measureTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	nodes := nodesToInspect(v, rows)
	query := &api.VolumeQuery{Sizes: sizes == withSizes}
	// A playbook can name any path of a host. Viewers may plan, but must not learn that way which paths have files.
	if access.Check(v, ca.From(ctx), apiconnect.ClusterServiceApplyProcedure) == nil {
		query.Candidates = candidatesAmong(rows)
	}
	byNode := heldVolumes{}
	for _, reply := range askAll(ctx, s.Nodes, nodes, &api.Ask{What: &api.Ask_Volumes{Volumes: query}}) {
		if reply.err == nil {
			byNode[reply.node.Id] = reply.answer.GetVolumes()
		}
	}
	return byNode
}

// nodesToInspect returns the nodes of some rows, once each, except for those whose agents are too old to know rows.
func nodesToInspect(v state.View, rows []*api.Volume) (nodes []*api.Node) {
	seen := map[string]bool{}
	for _, row := range rows {
		if seen[row.NodeId] {
			continue
		}
		seen[row.NodeId] = true
		if n := v.Node(row.NodeId); n != nil && state.KnowsRows(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// candidatesAmong returns the volumes that nodes have to be told to look for, once each: those that orch doesn't manage
// and that aren't known to exist.
func candidatesAmong(rows []*api.Volume) (candidates []*api.Volume) {
	seen := map[volume.Identity]bool{}
	for _, row := range rows {
		if row.Exists || row.Kind == api.VolumeManaged {
			continue
		}
		if id := volume.IdentityOf(row); !seen[id] {
			seen[id] = true
			candidates = append(candidates, row)
		}
	}
	return candidates
}
