package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/state"
	"orch/engine/volume"
)

// removeListedCopies removes a volume in a cluster that may be partly upgraded. There, a copy may have no row, or an
// agent that knows no trash. So it asks the nodes for their copies, and has them delete such ones at once.
func (s *Server) removeListedCopies(
	ctx context.Context, v state.View, r *api.VolumeRequest,
) (*api.RemoveVolumeResponse, error) {
	plan, err := s.planRemoval(ctx, v, r)
	if err != nil {
		return nil, err
	}
	if len(plan.deleteOn) > 0 {
		if err := s.deleteAtOnce(ctx, v, r.Volume, plan.deleteOn); err != nil {
			return nil, err
		}
	}
	out := &api.RemoveVolumeResponse{}
	if plan.hasRows {
		if out, err = s.removeRows(ctx, r); err != nil {
			return nil, err
		}
	}
	out.Deleted = plan.deleteOn
	out.Nodes = sortedSet(append(out.Nodes, plan.deleteOn...))
	return out, nil
}

// deleteTimeout is how long a node may take to delete its copy of a volume, which may have millions of files.
const deleteTimeout = time.Hour

// deleteAtOnce has nodes delete their copies of a volume. No command is proposed for that, so it checks the caller's
// grants and stores the audit entry itself.
func (s *Server) deleteAtOnce(ctx context.Context, v state.View, volumeID string, nodeNames []string) error {
	if err := mayReplaceData(ctx, v, &api.Volume{Id: volumeID}); err != nil {
		return err
	}
	audit.Describe(ctx, &api.AuditEntry{Detail: "on " + strings.Join(nodeNames, ", ")})
	for _, name := range nodeNames {
		if err := s.storeAuditEntry(ctx); err != nil {
			return err
		}
		query := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Remove: volumeID}}}
		deleting, cancel := context.WithTimeout(ctx, deleteTimeout)
		_, err := s.Nodes.Ask(deleting, v.NodeNamed(name).GetId(), query)
		cancel()
		if err != nil {
			return connect.NewError(connect.CodeFailedPrecondition, err)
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
	// Only a row can be on a removed node. Without rows, an unknown node is a mistake, and nobody has to be asked.
	hasAnyRow := len(v.Copies(r.Volume)) > 0
	if r.Node != "" && !hasAnyRow {
		if _, err := findNode(v, r.Node); err != nil {
			return removal{}, err
		}
	}
	listed, err := s.listCopies(ctx, v, &api.ListVolumesRequest{})
	if err != nil {
		return removal{}, err
	}
	plan, err := removalOf(v, r, listed)
	if err != nil {
		return removal{}, err
	}
	if plan.hasRows {
		return plan, checkRowRemoval(v, r) // before any node deletes data
	}
	if len(plan.deleteOn) > 0 {
		return plan, nil
	}

	// The request selects no copy.
	if v.Cluster().GetVolumesRecorded() && hasAnyRow {
		return removal{}, checkRowRemoval(v, r) // it says that the rows are on other nodes, or in the trash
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
	return row.Kind == api.VolumeManaged && volume.HasOldAgent(v, row)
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
