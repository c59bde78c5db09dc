package clusterapi

import (
	"context"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// PlanVolumeMove returns what MoveVolume would move, and where, or why it can't.
func (s *Server) PlanVolumeMove(
	ctx context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	v := s.Store.View()
	started, err := planMove(ctx, v, r.Msg, previewOperationID)
	if err != nil {
		return nil, err
	}
	out := describeOperation(v, started)
	s.measureMove(ctx, out)
	return connect.NewResponse(out), nil
}

// MoveVolume starts to move a volume, with all that is tied to it.
func (s *Server) MoveVolume(
	ctx context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	var out *api.VolumeMove
	err := s.changeVolumes(ctx, r.Msg.Volume, func(v state.View) (*api.ChangeVolumes, error) {
		started, err := planMove(ctx, v, r.Msg, newOperationID())
		if err != nil {
			return nil, err
		}
		out = describeOperation(v, started)
		audit.Describe(ctx, &api.AuditEntry{Detail: fmt.Sprintf("from %s to %s", out.From, out.To)})
		return started.Change, nil
	})
	return respond(out, err)
}

// planMove decides a request for a move, and commits nothing. id is the id for a new operation.
func planMove(ctx context.Context, v state.View, m *api.MoveVolumeRequest, id string) (*operation.Started, error) {
	r := operation.MoveRequest{
		ID: id, By: ca.From(ctx).ID, Volume: m.Volume, MaxStop: m.MaxStop.AsDuration(), Force: m.Force,
	}
	var err error
	if r.From, err = volumeNodeID(v, m.Volume, m.From); err != nil {
		return nil, err
	}
	if m.To != "" {
		n, err := findNode(v, m.To)
		if err != nil {
			return nil, err
		}
		r.To = n.Id
	}
	started, err := operation.Move(v, r, time.Now())
	return started, withRefusalCode(withAdvice(v, err))
}

// volumeNodeID returns the id of a node by its name or id, or "" for "". It also finds a removed node that has the
// volume.
func volumeNodeID(v state.View, volume, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	n, err := findNode(v, name)
	if err == nil {
		return n.Id, nil
	}
	for _, row := range v.Copies(volume) {
		if !row.InTrash() && (row.NodeName == name || row.NodeId == name) {
			return row.NodeId, nil
		}
	}
	return "", err
}

// describeOperation returns an operation as clients get it. Imports and restores use the same message.
func describeOperation(v state.View, started *operation.Started) *api.VolumeMove {
	first, op := started.Rows[0], started.Operation
	out := &api.VolumeMove{Operation: op.GetId(), From: first.NodeName, To: first.NodeName, Slots: op.GetSlots()}
	out.Displaced, out.Warning = started.Displaced, started.Warning(v)
	if op != nil { // without one, the volume is already where it should be
		out.From, out.To = sourceAndTarget(v, started.Rows)
	}
	for _, row := range started.Rows {
		out.Volumes = append(out.Volumes,
			&api.VolumeStatus{Id: row.Id, Node: row.NodeName, Runtime: row.Runtime, Slots: row.Slots, Row: row})
	}
	return out
}

// sourceAndTarget returns the names of the source and the target of an operation. Either may have been removed.
func sourceAndTarget(v state.View, rows []*api.Volume) (source, target string) {
	row := rows[0]
	if row.Operation.OfStack { // it covers the volumes of a whole stack, which may be on several nodes
		return operation.NodeNames(rows), operation.NodeNames(rows)
	}
	return volumeNodeName(v, row.Id, row.Operation.Source), volumeNodeName(v, row.Id, row.Operation.Target)
}

// volumeNodeName returns the name of a node. For a removed one, that is the name in the volume's rows, or else its id.
func volumeNodeName(v state.View, volume, nodeID string) string {
	if name := v.Node(nodeID).GetName(); name != "" {
		return name
	}
	for _, row := range v.Copies(volume) {
		if row.NodeId == nodeID && row.NodeName != "" {
			return row.NodeName
		}
	}
	return nodeID
}

// measureMove adds the places and sizes of the volumes, if their node answers in time.
func (s *Server) measureMove(ctx context.Context, move *api.VolumeMove) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	ask := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: true}}}
	answer, _ := s.Nodes.Ask(ctx, move.Volumes[0].Row.NodeId, ask) // without an answer, the sizes are unknown
	for _, status := range move.Volumes {
		for _, held := range answer.GetVolumes() {
			if held.Id == status.Id && held.Generation == status.Row.Generation {
				status.Place, status.Size = held.Place, held.Size
			}
		}
	}
}
