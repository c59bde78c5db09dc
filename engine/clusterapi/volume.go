package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/advice"
	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
	"orch/engine/volume"
)

// ListVolumes returns the volumes of a stack, or all, with the nodes that have them.
func (s *Server) ListVolumes(
	ctx context.Context, r *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	v, m := s.Store.View(), r.Msg
	if m.Trash && !v.Cluster().GetVolumesRecorded() {
		return nil, blocked("the cluster has no trash until all of its engines are upgraded")
	}
	out, err := s.listCopies(ctx, v, m)
	if err != nil {
		return nil, err
	}
	if m.Stack != "" && v.Stack(m.Stack) == nil {
		// Volumes outlive their stack, so its name only counts as unknown if it has none.
		if len(out.Volumes) == 0 && len(v.VolumesOf(m.Stack)) == 0 {
			return nil, notFound(v, "stack", m.Stack)
		}
	}
	return connect.NewResponse(out), nil
}

// listCopies returns the copies of volumes that a request selects. Their rows have neither paths nor sizes, so it asks
// the nodes for those. The copies on a node that doesn't answer are listed without them.
func (s *Server) listCopies(
	ctx context.Context, v state.View, m *api.ListVolumesRequest,
) (*api.ListVolumesResponse, error) {
	nodes, rows, err := nodesAndRows(v, m.Node)
	if err != nil {
		return nil, err
	}
	if m.RowsOnly {
		nodes = nil // ask none
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	query := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: m.Sizes}}}
	replies := askAll(ctx, s.Nodes, nodes, query)
	out := &api.ListVolumesResponse{Silent: map[string]string{}}
	for _, reply := range replies {
		if reply.err != nil {
			out.Silent[reply.node.Name] = reply.err.Error()
		}
		if !m.Trash {
			out.Volumes = append(out.Volumes, volumesWithoutRows(v, reply, m.Stack)...)
		}
	}
	onDisk := reportedCopies(replies)
	for _, row := range rows {
		if row.InTrash() == m.Trash && matchesStack(m.Stack, row.Id) { // a list has either the trash or the rest
			out.Volumes = append(out.Volumes, rowStatus(v, row, onDisk[copyOnNode{row.NodeId, volume.IdentityOf(row)}]))
		}
	}

	addCopyNotes(v, out.Volumes)
	markHistories(v, out.Volumes)
	for _, status := range out.Volumes {
		status.RenamedTo = idAfterRename(v, status.Id) // a rename doesn't change the id
		trial := advice.On(v, time.Now())
		status.Retry = cmp.Or(trial.Retry(status.Row), trial.Undo(status.Row))
		status.MoreRoom = trial.MoreRoom(status.Row)
	}
	slices.SortStableFunc(out.Volumes, func(a, b *api.VolumeStatus) int {
		return cmp.Or(strings.Compare(a.Id, b.Id), strings.Compare(a.Node, b.Node))
	})
	return out, nil
}

// matchesStack is matchesFilter for the stack of a volume.
func matchesStack(wanted, volumeID string) bool {
	return wanted == "" || strings.HasPrefix(volumeID, api.VolumeID(wanted, ""))
}

// nodesAndRows returns the node with a name or id and its rows, or all nodes and rows for "". A node that was removed
// may still have rows.
func nodesAndRows(v state.View, name string) ([]*api.Node, []*api.Volume, error) {
	if name == "" {
		return v.Nodes(), v.Volumes(), nil
	}
	rows := filter(v.Volumes(), func(row *api.Volume) bool { return volume.IsOn(row, name) })
	n, err := findNode(v, name)
	if err == nil {
		return []*api.Node{n}, rows, nil
	}
	if len(rows) > 0 {
		return nil, rows, nil
	}
	return nil, nil, err
}

// addCopyNotes marks the volumes whose stack has to choose between one copy and one for each node. It reads each stack
// once.
func addCopyNotes(v state.View, volumes []*api.VolumeStatus) {
	notes := map[string]map[string]string{} // by stack
	for _, status := range volumes {
		if status.Row == nil || status.Row.InTrash() {
			continue
		}
		stack := status.Row.Stack()
		if notes[stack] == nil {
			notes[stack] = draft.CopyNotes(v, stack)
		}
		status.Note = notes[stack][status.Row.Name()]
	}
}

// copyOnNode is a copy of a volume on the node with an id.
type copyOnNode struct {
	node string
	copy volume.Identity
}

// reportedCopies indexes the volumes that nodes have found on their disks.
func reportedCopies(replies []nodeReply) map[copyOnNode]*api.HostVolume {
	all := map[copyOnNode]*api.HostVolume{}
	for _, reply := range replies {
		for _, found := range reply.answer.GetVolumes() {
			all[copyOnNode{reply.node.Id, volume.IdentityOfHeld(found)}] = found
		}
	}
	return all
}

// noteOnRemovedNode says that a row's node was removed, or returns "". A new node may have the same name.
func noteOnRemovedNode(v state.View, row *api.Volume) string {
	switch {
	case v.Node(row.NodeId) != nil:
		return ""
	case v.NodeNamed(row.NodeName) != nil:
		return "it was on an earlier node " + row.NodeName + ", which was removed"
	}
	return "its node was removed"
}

// rowStatus returns the status of a row. onDisk is what its node says about it, or nil.
func rowStatus(v state.View, row *api.Volume, onDisk *api.HostVolume) *api.VolumeStatus {
	d := volume.Diagnose(v, row)
	status := &api.VolumeStatus{
		Id: row.Id, Node: row.NodeName, Runtime: row.Runtime, Slots: volume.Users(v, row), Row: row,
		Condition: d.Condition, Problem: d.Problem,
		Unpinned: v.DeclarationOf(row) == state.Unpinned, // it is the same on every node, and ties no task to one
		Unused:   volume.IsUnused(v, row),
		Replica:  v.IsReplicaVolume(row), // its service can fill it again from its peers
	}
	if d.Problem != "" {
		advice.On(v, time.Now()).SetVolumeAdvice(status)
	}
	if row.InTrash() {
		status.Note = noteOnRemovedNode(v, row) // outside the trash, the problem says so
	}
	status.Asleep = slices.ContainsFunc(status.Slots, func(id string) bool {
		svc := v.Service(v.Slot(id).GetServiceId())
		return state.IsAsleep(svc) && !v.Idle(svc) // no request wakes an idle service, as in a stopped stack
	})
	if onDisk != nil {
		status.Place, status.Size = onDisk.Place, onDisk.Size
	}
	return status
}
