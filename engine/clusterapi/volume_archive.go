package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume"
	"orch/engine/volume/operation"
)

// ImportVolume starts to replace the data of a volume with an archive, which the caller then sends through a tunnel.
func (s *Server) ImportVolume(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	var out *api.VolumeMove
	err := s.changeVolumes(ctx, r.Msg.Volume, func(v state.View) (*api.ChangeVolumes, error) {
		request := operation.ImportRequest{ID: newOperationID(), By: ca.From(ctx).ID, Volume: r.Msg.Volume}
		if r.Msg.Node != "" {
			n, err := findNode(v, r.Msg.Node)
			if err != nil {
				return nil, err
			}
			request.Node = n.Id
		}
		started, err := operation.Import(v, request, time.Now())
		if err != nil {
			return nil, withRefusalCode(withAdvice(v, err))
		}
		// propose checks the grants of the services that mount the volume. This checks those of the volume itself.
		for _, row := range started.Change.GetPut() {
			if err := mayCopyData(ctx, v, row); err != nil {
				return nil, err
			}
		}
		out = describeOperation(v, started)
		audit.Describe(ctx, &api.AuditEntry{Detail: "on " + out.To})
		return started.Change, nil
	})
	return respond(out, err)
}

// openArchive has a node join a tunnel that exports a volume, or that carries the archive of an import.
func (s *Server) openArchive(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest,
) (*connect.Response[api.OpenTunnelResponse], error) {
	if err := access.MayChange(v, ca.From(ctx), stackOfVolume(m.Target)); err != nil {
		return nil, err
	}
	isImport := m.Archive.Operation != "" // the id that ImportVolume has returned
	if isImport {
		return respond(s.openImport(ctx, v, m))
	}
	return respond(s.openExport(ctx, v, m))
}

func (s *Server) openExport(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest,
) (*api.OpenTunnelResponse, error) {
	row, n, err := rowToExport(v, m.Target, m.Archive)
	if err != nil {
		return nil, err
	}
	if err := mayCopyData(ctx, v, row); err != nil {
		return nil, err
	}
	audit.Describe(ctx, &api.AuditEntry{Did: "export", About: "volume " + row.Id, Detail: "on " + n.Name})
	err = s.joinTunnel(ctx, v, m, tunnelEnd{nodeID: n.Id, does: "has volume " + row.Id, volume: tunnelVolume(row, m)})
	return &api.OpenTunnelResponse{Task: &api.TunnelTask{Id: row.Id, Node: n.Name}}, err
}

func (s *Server) openImport(
	ctx context.Context, v state.View, m *api.OpenTunnelRequest,
) (*api.OpenTunnelResponse, error) {
	row, n, err := rowToImport(v, m.Target, m.Archive)
	if err != nil {
		return nil, err
	}
	// ImportVolume has checked these grants too, but another operator may have called it.
	if err := cmp.Or(mayCopyData(ctx, v, row), mayReplaceData(ctx, v, row)); err != nil {
		return nil, err
	}
	audit.Describe(ctx, &api.AuditEntry{Did: "upload", About: "volume " + row.Id, Detail: "on " + n.Name})
	end := tunnelEnd{nodeID: n.Id, does: "is to receive volume " + row.Id, volume: tunnelVolume(row, m)}
	err = s.joinTunnel(ctx, v, m, end)
	return &api.OpenTunnelResponse{Task: &api.TunnelTask{Id: row.Id, Node: n.Name}}, err
}

func tunnelVolume(row *api.Volume, m *api.OpenTunnelRequest) *api.TunnelVolume {
	return &api.TunnelVolume{Key: row.Key(), Epoch: row.Epoch, Operation: m.Archive.Operation}
}

// rowToImport returns the row whose import waits for an archive, and the node that is to get it.
func rowToImport(v state.View, id string, a *api.TunnelArchive) (*api.Volume, *api.Node, error) {
	for _, row := range v.Copies(id) {
		op := row.Operation
		awaitsArchive := row.Busy() && op.Id == a.Operation && op.Step == api.VolumeReceive
		if awaitsArchive && v.Node(op.Target) != nil {
			return row, v.Node(op.Target), nil
		}
	}
	return nil, nil, blocked("no import of volume %q waits for an archive; `orch events` shows why", id)
}

// rowToExport returns the row that an operator means, and its node.
func rowToExport(v state.View, id string, a *api.TunnelArchive) (*api.Volume, *api.Node, error) {
	all := v.Copies(id)
	if len(all) == 0 {
		return nil, nil, connect.NewError(connect.CodeNotFound, volume.Unknown(v, id))
	}
	rows := filter(all, func(row *api.Volume) bool { return isSelectedForExport(row, a) })
	code, why := connect.CodeFailedPrecondition, ""
	switch {
	case len(rows) == 0:
		code, why = connect.CodeNotFound, "there is no such copy of it"+copiesToExport(all)
	case len(rows) > 1:
		code, why = connect.CodeInvalidArgument, "there are several copies of it"+copiesToExport(rows)
	case v.Node(rows[0].NodeId) == nil:
		why = fmt.Sprintf("its node %s was removed", rows[0].NodeName)
	case state.AgentSet(v.Node(rows[0].NodeId)) < state.RecordsVolumes:
		why = fmt.Sprintf("its node %s runs an older orch; `orch upgrade` upgrades it", rows[0].NodeName)
	case rows[0].Missing:
		why = fmt.Sprintf("it is gone from node %s; `orch volume ls` shows how to resolve that", rows[0].NodeName)
	default:
		return rows[0], v.Node(rows[0].NodeId), nil
	}
	return nil, nil, connect.NewError(code, fmt.Errorf("cannot export volume %q: %s", id, why))
}

// isSelectedForExport reports whether a row matches the flags --node and --generation of an export.
func isSelectedForExport(row *api.Volume, a *api.TunnelArchive) bool {
	if !volume.IsOn(row, a.Node) || row.Trash.GetPurge() { // a purged copy is being deleted for good
		return false
	}
	if a.Generation == nil {
		return !row.InTrash() // a copy in the trash has to be named by its generation
	}
	return row.Generation == *a.Generation
}

// copiesToExport continues a sentence with the flags that select each of the rows.
func copiesToExport(rows []*api.Volume) string {
	var choices []string
	for _, row := range rows {
		if row.Trash.GetPurge() {
			continue
		}
		flags := "--node " + row.NodeName
		if row.InTrash() {
			choices = append(choices, fmt.Sprintf("`%s --generation %d` (in the trash)", flags, row.Generation))
		} else {
			choices = append(choices, "`"+flags+"`")
		}
	}
	if len(choices) == 0 {
		return ", as it is being purged"
	}
	return "; choose one with " + strings.Join(choices, " or ")
}
