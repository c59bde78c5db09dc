package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/drain"
)

// ListVolumes returns the volumes of a stack, or all, with the nodes that have them.
func (s *Server) ListVolumes(
	ctx context.Context, r *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	v, m := s.Store.View(), r.Msg
	if m.Trash && !v.Cluster().GetVolumesRecorded() {
		return nil, blocked("the cluster has no trash until all of its engines are upgraded")
	}
	out, err := s.volumes(ctx, v, m)
	if err != nil {
		return nil, err
	}
	if m.Stack != "" && len(out.Volumes) == 0 && v.Stack(m.Stack) == nil && len(v.VolumesOf(m.Stack)) == 0 {
		return nil, notFound(v, "stack", m.Stack)
	}
	return connect.NewResponse(out), nil
}

// volumes returns the rows that a request asks for, with what their nodes say about them, and the volumes without rows:
// those of older agents, and all of them until the cluster records volumes.
func (s *Server) volumes(
	ctx context.Context, v state.View, m *api.ListVolumesRequest,
) (*api.ListVolumesResponse, error) {
	nodes, rows := v.Nodes(), v.Volumes()
	if m.Node != "" {
		rows = slices.DeleteFunc(rows, func(row *api.Volume) bool { return !volume.IsOn(row, m.Node) })
		n, err := node(v, m.Node)
		switch {
		case err == nil:
			nodes = []*api.Node{n}
		case len(rows) == 0:
			return nil, err
		default: // it was removed
			nodes = nil
		}
	}
	if m.RowsOnly {
		nodes = nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	answers, silent := askAll(ctx, s.Nodes, nodes, func() *api.Ask {
		return &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: m.Sizes}}}
	})
	out := &api.ListVolumesResponse{Silent: map[string]string{}}
	held := map[heldCopy]*api.HostVolume{}
	for i, n := range nodes {
		if silent[i] != nil {
			out.Silent[n.Name] = silent[i].Error()
		}
		for _, h := range answers[i].GetVolumes() {
			held[heldCopy{n.Id, volume.IdentityOfHeld(h)}] = h
		}
		if !m.Trash && !(v.Cluster().GetVolumesRecorded() && state.KnowsRows(n)) {
			out.Volumes = append(out.Volumes, unrecorded(v, n, answers[i], silent[i] != nil)...)
		}
	}
	isOther := func(id string) bool { return m.Stack != "" && !strings.HasPrefix(id, api.VolumeID(m.Stack, "")) }
	out.Volumes = slices.DeleteFunc(out.Volumes, func(x *api.VolumeStatus) bool { return isOther(x.Id) })
	for _, row := range rows {
		if row.InTrash() == m.Trash && !isOther(row.Id) {
			out.Volumes = append(out.Volumes, rowStatus(v, row, held[heldCopy{row.NodeId, volume.IdentityOf(row)}]))
		}
	}
	addNotes(v, out.Volumes)
	for _, x := range out.Volumes {
		x.RenamedTo = presentID(v, x.Id)
	}
	slices.SortStableFunc(out.Volumes, func(a, b *api.VolumeStatus) int {
		return cmp.Or(strings.Compare(a.Id, b.Id), strings.Compare(a.Node, b.Node))
	})
	return out, nil
}

// addNotes marks the volumes that need a choice of copies. It reads each stack once.
func addNotes(v state.View, volumes []*api.VolumeStatus) {
	notes := map[string]map[string]string{} // by stack
	for _, x := range volumes {
		if x.Row == nil || x.Row.InTrash() {
			continue
		}
		stack := x.Row.Stack()
		if notes[stack] == nil {
			notes[stack] = draft.CopyNotes(v, stack)
		}
		x.Note = notes[stack][x.Row.Name()]
	}
}

// heldCopy is a copy of a volume on the node with an id.
type heldCopy struct {
	node string
	copy volume.Identity
}

// rowStatus returns the status of a row. h is what its node says about it, or nil.
func rowStatus(v state.View, row *api.Volume, h *api.HostVolume) *api.VolumeStatus {
	d := volume.Diagnose(v, row)
	x := &api.VolumeStatus{
		Id: row.Id, Node: row.NodeName, Runtime: row.Runtime, Slots: volume.Users(v, row), Row: row,
		Condition: d.Condition, Problem: d.Problem,
		Unpinned: v.DeclarationOf(row) == state.Unpinned, Unused: volume.IsUnused(v, row), Replica: v.IsReplica(row),
	}
	d.SetAdvice(v, x, drain.MayBeLost(v.Node(row.NodeId), time.Now()))
	x.Asleep = slices.ContainsFunc(x.Slots, func(id string) bool {
		svc := v.Service(v.Slot(id).GetServiceId())
		return state.IsAsleep(svc) && !v.Idle(svc)
	})
	if h != nil {
		x.Place, x.Size = h.Place, h.Size
	}
	return x
}

// unrecorded returns the volumes without rows that a node has. If it is silent, they are those that slots there are
// known to use.
func unrecorded(v state.View, n *api.Node, answer *api.Answer, silent bool) (all []*api.VolumeStatus) {
	users := volumeUsers(v, n.Id)
	if silent {
		for id, slots := range users {
			all = append(all, &api.VolumeStatus{Id: id, Node: n.Name, Slots: slots})
		}
	}
	for _, h := range answer.GetVolumes() {
		if !h.Unowned {
			all = append(all, &api.VolumeStatus{
				Id: h.Id, Node: n.Name, Runtime: h.Runtime, Place: h.Place, Slots: users[h.Id], Size: h.Size,
			})
		}
	}
	return slices.DeleteFunc(all, func(x *api.VolumeStatus) bool {
		return slices.ContainsFunc(v.Copies(x.Id), func(c *api.Volume) bool { return c.NodeId == n.Id })
	})
}

// volumeUsers returns the slots that use volumes on a node, by volume id: declared slots, and those
// whose tasks haven't stopped yet.
func volumeUsers(v state.View, node string) map[string][]string {
	users := map[string][]string{}
	use := func(slot, volume string) {
		stack, _, _ := strings.Cut(slot, "/")
		if id := stack + "/" + volume; !slices.Contains(users[id], slot) {
			users[id] = append(users[id], slot)
		}
	}
	for _, held := range v.MountedOn(node) {
		use(held.Slot, held.Volume)
	}
	for _, t := range v.TasksOn(node) {
		for _, m := range v.Version(t.ServiceId, t.Version).GetTask().GetMounts() {
			if m.Type == api.MountVolume && !state.Ended(t.Status.GetState()) {
				use(t.SlotId, state.NamesOf(v, t).Fill(m.Source))
			}
		}
	}
	return users
}
