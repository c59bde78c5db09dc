package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume"
)

// RemoveVolume puts a volume into the trash, on one node or on all that have it. It refuses volumes in use. Where the
// agent or the engines know no trash, it deletes the data at once.
func (s *Server) RemoveVolume(
	ctx context.Context, r *connect.Request[api.RemoveVolumeRequest],
) (*connect.Response[api.RemoveVolumeResponse], error) {
	v, request := s.Store.View(), &api.VolumeRequest{Volume: r.Msg.Volume, Node: r.Msg.Node}
	stack, _, _ := strings.Cut(request.Volume, "/")
	if err := access.MayChange(v, ca.From(ctx), stack); err != nil {
		return nil, err
	}
	atOnce, hasRows, err := s.planRemoval(ctx, v, request)
	if err != nil {
		return nil, err
	}
	if len(atOnce) > 0 { // no command is proposed for these
		if err := mayReplace(ctx, v, &api.Volume{Id: request.Volume}); err != nil {
			return nil, err
		}
	}
	out := &api.RemoveVolumeResponse{}
	for _, x := range atOnce {
		out.Deleted = append(out.Deleted, x.Node)
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: "on " + strings.Join(out.Deleted, ", ")})
	for _, name := range out.Deleted {
		if err := s.record(ctx); err != nil {
			return nil, err
		}
		ask := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Remove: request.Volume}}}
		if _, err := s.Nodes.Ask(ctx, v.NodeNamed(name).GetId(), ask); err != nil {
			return nil, connect.NewError(connect.CodeFailedPrecondition, err)
		}
	}
	out.Nodes = slices.Clone(out.Deleted)
	if hasRows {
		changed, err := s.decideVolume(ctx, request, volume.Remove)
		if err != nil {
			return nil, err
		}
		for _, row := range slices.Concat(changed.Volumes, changed.Forgotten) {
			out.Nodes = append(out.Nodes, row.NodeName)
			if row.Kind != api.VolumeManaged || row.Unowned {
				out.Forgotten = append(out.Forgotten, row.NodeName)
			} else if row.InTrash() {
				out.Until = row.Trash.Until
			}
		}
	}
	slices.Sort(out.Nodes)
	out.Nodes = slices.Compact(out.Nodes)
	return connect.NewResponse(out), nil
}

// planRemoval returns the copies that have to be deleted at once, and whether any has a row. It fails if one can't
// be removed.
func (s *Server) planRemoval(
	ctx context.Context, v state.View, r *api.VolumeRequest,
) (atOnce []*api.VolumeStatus, hasRows bool, err error) {
	recorded := v.Cluster().GetVolumesRecorded()
	_, refusal := volume.Remove(v, r, "", time.Now())
	if refusal == nil && len(v.NodesBefore(state.RecordsVolumes)) == 0 { // no node has to be asked
		return nil, true, nil
	}
	if r.Node != "" && refusal != nil && len(v.Copies(r.Volume)) == 0 {
		if _, err := node(v, r.Node); err != nil {
			return nil, false, err
		}
	}
	all, err := s.volumes(ctx, v, &api.ListVolumesRequest{})
	if err != nil {
		return nil, false, err
	}
	var known []string
	for _, x := range all.Volumes {
		known = append(known, x.Id)
		n := v.NodeNamed(x.Node)
		switch {
		case x.Id != r.Volume, x.Row != nil && !volume.IsOn(x.Row, r.Node):
			continue
		case x.Row == nil && r.Node != "" && r.Node != x.Node && r.Node != n.GetId():
			continue
		case len(x.Slots) > 0:
			return nil, false, coded(volume.InUse(x.Id, x.Node, x.Slots))
		}
		hasRows = hasRows || x.Row != nil
		switch why, isSilent := all.Silent[x.Node]; {
		case x.Row != nil && (x.Row.Kind != api.VolumeManaged || !volume.HasNoTrash(v, x.Row)):
		case isSilent:
			return nil, false, connect.NewError(connect.CodeUnavailable,
				fmt.Errorf("node %q, which holds volume %q, is not responding: %s", x.Node, x.Id, why))
		case x.Place != "":
			atOnce = append(atOnce, x)
		}
	}
	switch {
	case hasRows && refusal != nil, !hasRows && len(atOnce) == 0 && recorded && len(v.Copies(r.Volume)) > 0:
		return nil, false, coded(refusal)
	case hasRows || len(atOnce) > 0:
		return atOnce, hasRows, nil
	}
	return nil, false, connect.NewError(connect.CodeNotFound, noVolume(r.Volume, r.Node, known))
}

// noVolume returns the error for a volume that no node has, or not the requested one.
func noVolume(id, node string, known []string) error {
	if slices.Contains(known, id) {
		return fmt.Errorf("node %q has no volume %q; `orch volume ls` shows where it is", node, id)
	}
	return volume.NotFound(id, known)
}
