package clusterapi

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

// An operation, such as a move, an import or a restore, has no row of its own. It is stored in the row of each volume
// that it covers, and stays there after its end, until a newer one replaces it. A row is busy while its operation is in
// progress. Handlers only start and cancel operations; the leader's loop takes them through their steps.

// newOperationID returns an id for an operation on volumes that nobody can guess.
func newOperationID() string { return strings.ToLower(rand.Text()) }

// previewOperationID is the id of an operation that is only planned.
const previewOperationID = ""

// changeVolumes is decideAndPropose for the rows of a volume.
func (s *Server) changeVolumes(
	ctx context.Context, volume string, decide func(state.View) (*api.ChangeVolumes, error),
) error {
	return s.decideAndPropose(ctx, stackOfVolume(volume), func(v state.View) (*api.Command, error) {
		change, err := decide(v)
		if err != nil || change == nil {
			return nil, err
		}
		return &api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: change}}, nil
	})
}

// stackOfVolume returns the stack in STACK/NAME.
func stackOfVolume(id string) string {
	stack, _, _ := strings.Cut(id, "/")
	return stack
}

// CancelVolumeOperation ends an operation that isn't committed yet.
func (s *Server) CancelVolumeOperation(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	var id string
	err := s.changeVolumes(ctx, r.Msg.Volume, func(v state.View) (change *api.ChangeVolumes, err error) {
		if id, err = operationToCancel(v, r.Msg); err != nil {
			return nil, err
		}
		change, err = operation.Cancel(v, id, ca.From(ctx).ID, time.Now())
		return change, withRefusalCode(err)
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.VolumeResponse{Volumes: operation.Rows(s.Store.View(), id)}), nil
}

// operationToCancel returns the id of the operation in progress on a volume, or else of its only cancelled one.
func operationToCancel(v state.View, r *api.VolumeRequest) (string, error) {
	nodeID, err := volumeNodeID(v, r.Volume, r.Node)
	if err != nil {
		return "", err
	}
	rows := v.Copies(r.Volume)
	if api.IsStackName(r.Volume) { // "shop" instead of "shop/data" means the restore of the whole stack
		rows = filter(v.VolumesOf(r.Volume), func(row *api.Volume) bool { return row.Operation.GetOfStack() })
	}
	rows = filter(rows, func(row *api.Volume) bool {
		op := row.Operation
		return op != nil && (matchesFilter(nodeID, op.Source) || matchesFilter(nodeID, op.Target))
	})
	return operationAmong(rows, r.Volume)
}

// operationAmong is operationToCancel for the rows that a request means, each of which has an operation.
func operationAmong(rows []*api.Volume, volume string) (string, error) {
	// One row of each operation is enough. Its rows needn't be adjacent: the restore of a stack leaves out those
	// without a backup, which may still have an earlier operation.
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b *api.Volume) int { return strings.Compare(a.Operation.Id, b.Operation.Id) })
	rows = slices.CompactFunc(rows, func(a, b *api.Volume) bool { return a.Operation.Id == b.Operation.Id })
	busy := filter(rows, (*api.Volume).Busy)
	switch {
	case len(busy) == 1:
		return busy[0].Operation.Id, nil
	case len(busy) > 1:
		return "", invalid("volume %q has operations on several nodes: choose one with --node", volume)
	case len(rows) == 1 && rows[0].Operation.Outcome == api.OutcomeCancelled: // cancelling twice is no error
		return rows[0].Operation.Id, nil
	}
	return "", connect.NewError(connect.CodeNotFound,
		fmt.Errorf("no move, import or restore of volume %q is in progress; `orch volume ls` shows the volumes",
			volume))
}
