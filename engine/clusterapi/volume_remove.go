package clusterapi

import (
	"context"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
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
	if err := access.MayChange(v, ca.From(ctx), stackOfVolume(request.Volume)); err != nil {
		return nil, err
	}
	allNodesHaveTrash := len(v.NodesBefore(state.RecordsVolumes)) == 0
	if allNodesHaveTrash && checkRowRemoval(v, request) == nil {
		return respond(s.removeRows(ctx, request))
	}
	// "There is no such volume" would be wrong for a copy without a row, so the nodes are asked before a refusal.
	return respond(s.removeListedCopies(ctx, v, request))
}

// checkRowRemoval is a dry run of removeRows. It also fails if the request selects no row outside the trash.
func checkRowRemoval(v state.View, r *api.VolumeRequest) error {
	const byNobody = ""
	if _, err := volume.Remove(v, r, byNobody, time.Now()); err != nil {
		return refusedOrUnavailable(err)
	}
	return nil
}

// removeRows commits the removal of a volume's rows. The nodes delete the data later.
func (s *Server) removeRows(ctx context.Context, r *api.VolumeRequest) (*api.RemoveVolumeResponse, error) {
	changed, err := s.commitDecision(ctx, r, volume.Remove)
	if err != nil {
		return nil, err
	}
	out := &api.RemoveVolumeResponse{}
	for _, row := range slices.Concat(changed.Volumes, changed.Forgotten) {
		out.Nodes = append(out.Nodes, row.NodeName)
		if row.Kind != api.VolumeManaged || row.Unowned { // the data isn't this cluster's, so only its row goes
			out.Forgotten = append(out.Forgotten, row.NodeName)
		} else if row.InTrash() {
			out.Until = row.Trash.Until
		}
	}
	out.Nodes = sortedSet(out.Nodes)
	return out, nil
}
