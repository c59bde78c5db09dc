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

// A volume such as shop/data can have copies on several nodes, and the state has a row for each copy. Rows have neither
// paths nor sizes, so a list also asks the nodes what they hold. A node that doesn't answer is silent, and its rows are
// listed without those details.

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
	if m.Stack != "" && v.Stack(m.Stack) == nil {
		// Volumes outlive their stack, so its name only counts as unknown if it has none.
		if len(out.Volumes) == 0 && len(v.VolumesOf(m.Stack)) == 0 {
			return nil, notFound(v, "stack", m.Stack)
		}
	}
	return connect.NewResponse(out), nil
}

// volumes returns the rows that a request asks for, with what their nodes say about them, and the volumes without rows:
// those of older agents, and all of them until the cluster records volumes.
func (s *Server) volumes(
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
	answers, silent := askAll(ctx, s.Nodes, nodes, func() *api.Ask {
		return &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: m.Sizes}}}
	})
	out := &api.ListVolumesResponse{Silent: map[string]string{}}
	isOtherStack := func(id string) bool { return m.Stack != "" && !strings.HasPrefix(id, api.VolumeID(m.Stack, "")) }

	// First, the volumes without rows. They are never in the trash.
	for i, n := range nodes {
		if silent[i] != nil {
			out.Silent[n.Name] = silent[i].Error()
		}
		allHaveRows := v.Cluster().GetVolumesRecorded() && state.KnowsRows(n) // engines and agent are new enough
		if !allHaveRows && !m.Trash {
			out.Volumes = append(out.Volumes, unrecordedVolumes(v, n, answers[i], silent[i] != nil)...)
		}
	}
	out.Volumes = slices.DeleteFunc(out.Volumes, func(status *api.VolumeStatus) bool { return isOtherStack(status.Id) })

	// Then the rows, with the places and sizes that their nodes have reported.
	held := heldCopies(nodes, answers)
	for _, row := range rows {
		if row.InTrash() == m.Trash && !isOtherStack(row.Id) { // a list has either the trash or the rest
			out.Volumes = append(out.Volumes, rowStatus(v, row, held[heldCopy{row.NodeId, volume.IdentityOf(row)}]))
		}
	}

	addNotes(v, out.Volumes)
	for _, status := range out.Volumes {
		status.RenamedTo = presentID(v, status.Id) // a rename doesn't change the id
	}
	slices.SortStableFunc(out.Volumes, func(a, b *api.VolumeStatus) int {
		return cmp.Or(strings.Compare(a.Id, b.Id), strings.Compare(a.Node, b.Node))
	})
	return out, nil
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

// addNotes marks the volumes whose stack has to choose between one copy and one for each node. It reads each stack
// once.
func addNotes(v state.View, volumes []*api.VolumeStatus) {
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

// heldCopy is a copy of a volume on the node with an id.
type heldCopy struct {
	node string
	copy volume.Identity
}

// heldCopies indexes the volumes in the answers of nodes, which are in the same order.
func heldCopies(nodes []*api.Node, answers []*api.Answer) map[heldCopy]*api.HostVolume {
	held := map[heldCopy]*api.HostVolume{}
	for i, n := range nodes {
		for _, h := range answers[i].GetVolumes() {
			held[heldCopy{n.Id, volume.IdentityOfHeld(h)}] = h
		}
	}
	return held
}

// rowStatus returns the status of a row. h is what its node says about it, or nil.
func rowStatus(v state.View, row *api.Volume, h *api.HostVolume) *api.VolumeStatus {
	d := volume.Diagnose(v, row)
	status := &api.VolumeStatus{
		Id: row.Id, Node: row.NodeName, Runtime: row.Runtime, Slots: volume.Users(v, row), Row: row,
		Condition: d.Condition, Problem: d.Problem,
		Unpinned: v.DeclarationOf(row) == state.Unpinned, // it is the same on every node, and ties no task to one
		Unused:   volume.IsUnused(v, row),
		Replica:  v.IsReplica(row), // its service can fill it again from its peers
	}
	// Giving up the data is only suggested once its node has been down for longer than a reboot takes.
	d.SetAdvice(v, status, drain.MayBeLost(v.Node(row.NodeId), time.Now()))
	status.Asleep = slices.ContainsFunc(status.Slots, func(id string) bool {
		svc := v.Service(v.Slot(id).GetServiceId())
		return state.IsAsleep(svc) && !v.Idle(svc) // no request wakes an idle service, as in a stopped stack
	})
	if h != nil {
		status.Place, status.Size = h.Place, h.Size
	}
	return status
}

// unrecordedVolumes returns the volumes without rows that a node has. If it hasn't answered, they are those that slots
// there are known to use.
func unrecordedVolumes(v state.View, n *api.Node, answer *api.Answer, silent bool) (all []*api.VolumeStatus) {
	users := volumeUsers(v, n.Id)
	if silent {
		for id, slots := range users {
			all = append(all, &api.VolumeStatus{Id: id, Node: n.Name, Slots: slots})
		}
	}
	for _, h := range answer.GetVolumes() {
		if !h.Unowned { // an unowned one is named like a volume of orch, but no cluster has created it
			all = append(all, &api.VolumeStatus{
				Id: h.Id, Node: n.Name, Runtime: h.Runtime, Place: h.Place, Slots: users[h.Id], Size: h.Size,
			})
		}
	}
	// Some of them may have rows after all, and are listed with those.
	return slices.DeleteFunc(all, func(status *api.VolumeStatus) bool {
		return slices.ContainsFunc(v.Copies(status.Id), func(c *api.Volume) bool { return c.NodeId == n.Id })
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
