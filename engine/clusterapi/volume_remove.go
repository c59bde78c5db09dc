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

// Usually, removing a volume only marks its rows as being in the trash, and the nodes delete the data later. Most of
// this file is for clusters that are partly upgraded. There, a copy may have no row, or an agent that knows no trash,
// so the engine has to ask the nodes what they hold, and tell them directly to delete it.

// RemoveVolume puts a volume into the trash, on one node or on all that have it. It refuses volumes in use. Where the
// agent or the engines know no trash, it deletes the data at once.
func (s *Server) RemoveVolume(
	ctx context.Context, r *connect.Request[api.RemoveVolumeRequest],
) (*connect.Response[api.RemoveVolumeResponse], error) {
	v, request := s.Store.View(), &api.VolumeRequest{Volume: r.Msg.Volume, Node: r.Msg.Node}
	if err := access.MayChange(v, ca.From(ctx), stackOfVolume(request.Volume)); err != nil {
		return nil, err
	}
	plan, err := s.planRemoval(ctx, v, request)
	if err != nil {
		return nil, err
	}
	// No command is proposed for these copies, so propose doesn't check the caller's grants.
	if len(plan.deleteOn) > 0 {
		if err := mayReplaceData(ctx, v, &api.Volume{Id: request.Volume}); err != nil {
			return nil, err
		}
	}
	// This entry is only stored if deleteAtOnce runs. removeRows describes its own.
	audit.Describe(ctx, &api.AuditEntry{Detail: "on " + strings.Join(plan.deleteOn, ", ")})
	for _, name := range plan.deleteOn {
		if err := s.deleteAtOnce(ctx, request.Volume, v.NodeNamed(name).GetId()); err != nil {
			return nil, err
		}
	}
	out := &api.RemoveVolumeResponse{Deleted: plan.deleteOn, Nodes: slices.Clone(plan.deleteOn)}
	if plan.hasRows {
		if err := s.removeRows(ctx, request, out); err != nil {
			return nil, err
		}
	}
	slices.Sort(out.Nodes)
	out.Nodes = slices.Compact(out.Nodes)
	return connect.NewResponse(out), nil
}

// deleteAtOnce stores the request's audit entry, and has a node delete its copy of a volume.
func (s *Server) deleteAtOnce(ctx context.Context, volumeID, nodeID string) error {
	if err := s.storeAuditEntry(ctx); err != nil {
		return err
	}
	query := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Remove: volumeID}}}
	if _, err := s.Nodes.Ask(ctx, nodeID, query); err != nil {
		return connect.NewError(connect.CodeFailedPrecondition, err)
	}
	return nil
}

// removeRows commits the removal of a volume's rows, and adds the result to a response.
func (s *Server) removeRows(ctx context.Context, r *api.VolumeRequest, out *api.RemoveVolumeResponse) error {
	changed, err := s.decideVolume(ctx, r, volume.Remove)
	if err != nil {
		return err
	}
	for _, row := range slices.Concat(changed.Volumes, changed.Forgotten) {
		out.Nodes = append(out.Nodes, row.NodeName)
		if row.Kind != api.VolumeManaged || row.Unowned { // the data isn't this cluster's, so only its row goes
			out.Forgotten = append(out.Forgotten, row.NodeName)
		} else if row.InTrash() {
			out.Until = row.Trash.Until
		}
	}
	return nil
}

// removal is how the copies of a volume are removed. A copy that has a row, but an old agent, counts for both fields.
type removal struct {
	deleteOn []string // the names of the nodes that have no trash, and delete their copies at once
	hasRows  bool     // some copies have rows, which volume.Remove changes
}

// planRemoval decides how to remove the copies that a request selects. It fails if one of them can't be removed.
func (s *Server) planRemoval(ctx context.Context, v state.View, r *api.VolumeRequest) (removal, error) {
	// This is a dry run on the rows, which always fails until the cluster records its volumes. Its refusal isn't final,
	// because "no such volume" is wrong for a copy without a row.
	_, refusal := volume.Remove(v, r, "", time.Now())
	if refusal == nil && len(v.NodesBefore(state.RecordsVolumes)) == 0 {
		return removal{hasRows: true}, nil // the usual case: all copies have rows, and all nodes have a trash
	}
	// For a volume without any rows, an unknown node is reported before the nodes are asked.
	if r.Node != "" && refusal != nil && len(v.Copies(r.Volume)) == 0 {
		if _, err := findNode(v, r.Node); err != nil {
			return removal{}, err
		}
	}

	return s.planRemovalByListing(ctx, v, r, refusal)
}

// planRemovalByListing asks the nodes what they hold, because only they know the copies without rows. refusal is why
// volume.Remove refuses the request, or nil. It doesn't count if all selected copies are without rows.
func (s *Server) planRemovalByListing(
	ctx context.Context, v state.View, r *api.VolumeRequest, refusal error,
) (removal, error) {
	listed, err := s.listCopies(ctx, v, &api.ListVolumesRequest{})
	if err != nil {
		return removal{}, err
	}
	plan, err := removalOf(v, r, listed)
	if err != nil {
		return removal{}, err
	}
	if plan.hasRows && refusal != nil {
		return removal{}, refusedOrUnavailable(refusal)
	}
	if plan.hasRows || len(plan.deleteOn) > 0 {
		return plan, nil
	}

	// The request selects no copy. If the volume has rows on other nodes or in the trash, the refusal explains that.
	if v.Cluster().GetVolumesRecorded() && len(v.Copies(r.Volume)) > 0 {
		return removal{}, refusedOrUnavailable(refusal)
	}
	return removal{}, connect.NewError(connect.CodeNotFound, noVolume(r, listed.Volumes))
}

// removalOf returns the removal of the listed copies that a request selects.
func removalOf(v state.View, r *api.VolumeRequest, listed *api.ListVolumesResponse) (removal, error) {
	var plan removal
	for _, vol := range listed.Volumes {
		if vol.Id != r.Volume || !isListedOn(v, vol, r.Node) {
			continue
		}
		if len(vol.Slots) > 0 { // these slots use it
			return removal{}, refusedOrUnavailable(volume.InUse(vol.Id, vol.Node, vol.Slots))
		}
		if vol.Row != nil {
			plan.hasRows = true
		}
		if !bypassesTrash(v, vol.Row) {
			continue
		}
		if why, isSilent := listed.Silent[vol.Node]; isSilent {
			return removal{}, connect.NewError(connect.CodeUnavailable,
				fmt.Errorf("node %q, which holds volume %q, is not responding: %s", vol.Node, vol.Id, why))
		}
		if vol.Place != "" { // the node has found it on its disk
			plan.deleteOn = append(plan.deleteOn, vol.Node)
		}
	}
	return plan, nil
}

// isListedOn reports whether a listed copy is on the node with a name or id. All copies are on "".
func isListedOn(v state.View, vol *api.VolumeStatus, node string) bool {
	if vol.Row != nil {
		return volume.IsOn(vol.Row, node)
	}
	return matchesFilter(node, vol.Node) || node == v.NodeNamed(vol.Node).GetId()
}

// bypassesTrash reports whether a copy has to be deleted at once, because it has no row or its agent is too old.
func bypassesTrash(v state.View, row *api.Volume) bool {
	if row == nil {
		return true
	}
	return row.Kind == api.VolumeManaged && volume.HasNoTrash(v, row)
}

// noVolume returns the error for a volume that no node has, or not the requested one.
func noVolume(r *api.VolumeRequest, listed []*api.VolumeStatus) error {
	var known []string
	for _, vol := range listed {
		known = append(known, vol.Id)
	}
	if slices.Contains(known, r.Volume) {
		return fmt.Errorf("node %q has no volume %q; `orch volume ls` shows where it is", r.Node, r.Volume)
	}
	return volume.NotFound(r.Volume, known)
}
