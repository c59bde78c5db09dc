package clusterapi

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/security/access"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
	"orch/engine/volume/operation"
)

const (
	// progressEvery is how often a watcher gets the progress of a copy.
	progressEvery = 500 * time.Millisecond
	// maxRaces is how often a request is decided again because its rows have changed meanwhile.
	maxRaces = 5
)

// PlanVolumeMove returns what MoveVolume would move, and where, or why it can't.
func (s *Server) PlanVolumeMove(
	ctx context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	v := s.Store.View()
	started, err := planMove(ctx, v, r.Msg, "")
	if err != nil {
		return nil, err
	}
	out := describeMove(v, started)
	s.measureMove(ctx, out)
	return connect.NewResponse(out), nil
}

// MoveVolume starts to move a volume, with all that is tied to it.
func (s *Server) MoveVolume(
	ctx context.Context, r *connect.Request[api.MoveVolumeRequest],
) (*connect.Response[api.VolumeMove], error) {
	var out *api.VolumeMove
	err := s.changeOperation(ctx, r.Msg.Volume, func(v state.View) (*api.ChangeVolumes, error) {
		started, err := planMove(ctx, v, r.Msg, newOperationID())
		if err != nil {
			return nil, err
		}
		out = describeMove(v, started)
		audit.Describe(ctx, &api.AuditEntry{Detail: fmt.Sprintf("from %s to %s", out.From, out.To)})
		return started.Change, nil
	})
	return respond(out, err)
}

// newOperationID returns an id for an operation on volumes that nobody can guess.
func newOperationID() string { return strings.ToLower(rand.Text()) }

// planMove decides a request for a move. A new operation gets the id.
func planMove(ctx context.Context, v state.View, m *api.MoveVolumeRequest, id string) (*operation.Started, error) {
	r := operation.MoveRequest{
		ID: id, By: ca.From(ctx).ID, Volume: m.Volume, MaxStop: m.MaxStop.AsDuration(), Force: m.Force,
	}
	var err error
	if r.From, err = holderID(v, m.Volume, m.From); err != nil {
		return nil, err
	}
	if m.To != "" {
		n, err := node(v, m.To)
		if err != nil {
			return nil, err
		}
		r.To = n.Id
	}
	started, err := operation.Move(v, r, time.Now())
	return started, refusedOperation(err)
}

// holderID returns the id of a node by its name or id, or "" for "". A node that has the volume may have been removed.
func holderID(v state.View, volume, name string) (string, error) {
	if name == "" {
		return "", nil
	}
	n, err := node(v, name)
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

// refusedOperation gives a refusal of package operation the code that clients act on.
func refusedOperation(err error) error {
	if refusal, ok := errors.AsType[*state.Refusal](err); ok {
		return connect.NewError(refusalCodes[refusal.Kind], err)
	}
	return err
}

// changeOperation is proposeOperation for a change of rows alone.
func (s *Server) changeOperation(
	ctx context.Context, volume string, decide func(state.View) (*api.ChangeVolumes, error),
) error {
	return s.proposeOperation(ctx, volume, func(v state.View) (*api.Command, error) {
		change, err := decide(v)
		if err != nil || change == nil {
			return nil, err
		}
		return &api.Command{Kind: &api.Command_ChangeVolumes{ChangeVolumes: change}}, nil
	})
}

// proposeOperation proposes what decide returns for a volume, unless that is nil. Reports of nodes and the steps of an
// operation change the same rows, so it decides again after losing a race.
func (s *Server) proposeOperation(
	ctx context.Context, volume string, decide func(state.View) (*api.Command, error),
) error {
	stack, _, _ := strings.Cut(volume, "/")
	if err := access.MayChange(s.Store.View(), ca.From(ctx), stack); err != nil {
		return err
	}
	for races := 0; ; races++ {
		command, err := decide(s.Store.View())
		if err != nil || command == nil {
			return err
		}
		_, err = s.propose(ctx, command)
		if connect.CodeOf(err) != connect.CodeAborted || races == maxRaces {
			return err
		}
	}
}

// describeMove returns an operation as clients get it.
func describeMove(v state.View, started *operation.Started) *api.VolumeMove {
	first, op := started.Rows[0], started.Operation
	out := &api.VolumeMove{Operation: op.GetId(), From: first.NodeName, To: first.NodeName, Slots: op.GetSlots()}
	out.Displaced, out.Warning = started.Displaced, started.Warning(v)
	if op != nil {
		out.From, out.To = endsOf(v, started.Rows)
	}
	for _, row := range started.Rows {
		out.Volumes = append(out.Volumes,
			&api.VolumeStatus{Id: row.Id, Node: row.NodeName, Runtime: row.Runtime, Slots: row.Slots, Row: row})
	}
	return out
}

// endsOf returns the names of the source and the target of an operation. Either may have been removed.
func endsOf(v state.View, rows []*api.Volume) (source, target string) {
	row := rows[0]
	if row.Operation.OfStack {
		return operation.NodeNames(rows), operation.NodeNames(rows)
	}
	name := func(id string) string {
		known := v.Node(id).GetName()
		for _, c := range v.Copies(row.Id) {
			if c.NodeId == id {
				known = cmp.Or(known, c.NodeName)
			}
		}
		return cmp.Or(known, id)
	}
	return name(row.Operation.Source), name(row.Operation.Target)
}

// measureMove adds the places and sizes of the volumes, if their node answers in time.
func (s *Server) measureMove(ctx context.Context, move *api.VolumeMove) {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	ask := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Sizes: true}}}
	answer, _ := s.Nodes.Ask(ctx, move.Volumes[0].Row.NodeId, ask) // without an answer, the sizes are unknown
	for _, x := range move.Volumes {
		for _, held := range answer.GetVolumes() {
			if held.Id == x.Id && held.Generation == x.Row.Generation {
				x.Place, x.Size = held.Place, held.Size
			}
		}
	}
}

// CancelVolumeOperation ends an operation that isn't committed yet.
func (s *Server) CancelVolumeOperation(
	ctx context.Context, r *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error) {
	var id string
	err := s.changeOperation(ctx, r.Msg.Volume, func(v state.View) (change *api.ChangeVolumes, err error) {
		if id, err = operationOn(v, r.Msg); err != nil {
			return nil, err
		}
		change, err = operation.Cancel(v, id, ca.From(ctx).ID, time.Now())
		return change, refusedOperation(err)
	})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(&api.VolumeResponse{Volumes: operation.Rows(s.Store.View(), id)}), nil
}

// operationOn returns the id of the operation in progress on a volume, or else of its only one that was cancelled.
func operationOn(v state.View, r *api.VolumeRequest) (string, error) {
	on, err := holderID(v, r.Volume, r.Node)
	if err != nil {
		return "", err
	}
	rows := v.Copies(r.Volume)
	if api.IsStackName(r.Volume) {
		isOther := func(row *api.Volume) bool { return !row.Operation.GetOfStack() }
		rows = slices.DeleteFunc(v.VolumesOf(r.Volume), isOther)
	}
	rows = slices.DeleteFunc(rows, func(row *api.Volume) bool {
		return row.Operation == nil || on != "" && on != row.Operation.Source && on != row.Operation.Target
	})
	rows = slices.CompactFunc(rows, func(a, b *api.Volume) bool { return a.Operation.Id == b.Operation.Id })
	busy := slices.DeleteFunc(slices.Clone(rows), func(row *api.Volume) bool { return !row.Busy() })
	switch {
	case len(busy) == 1:
		return busy[0].Operation.Id, nil
	case len(busy) > 1:
		return "", invalid("volume %q has operations on several nodes: choose one with --node", r.Volume)
	case len(rows) == 1 && rows[0].Operation.Outcome == api.OutcomeCancelled:
		return rows[0].Operation.Id, nil
	}
	return "", connect.NewError(connect.CodeNotFound,
		fmt.Errorf("no move, import or restore of volume %q is in progress; `orch volume ls` shows the volumes",
			r.Volume))
}

// WatchVolumeOperation streams an operation with its progress, until it has ended.
func (s *Server) WatchVolumeOperation(
	ctx context.Context, r *connect.Request[api.WatchVolumeOperationRequest],
	out *connect.ServerStream[api.VolumeOperationStatus],
) error {
	w := s.Watch()
	defer w.Stop()
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	var last *api.VolumeOperationStatus
	var progress []*api.VolumeWork
	var restored []*api.BackupWork
	for {
		v := s.Store.View()
		rows := operation.Rows(v, r.Msg.Operation)
		if len(rows) == 0 {
			return connect.NewError(connect.CodeNotFound, fmt.Errorf("there is no operation %q, or a newer one has "+
				"replaced it; `orch volume ls` shows the volumes", r.Msg.Operation))
		}
		op := rows[0].Operation
		progress = slices.DeleteFunc(slices.Clone(progress), func(p *api.VolumeWork) bool {
			return p.Operation != op.Id || p.Seq != op.Seq || op.Outcome != ""
		})
		status := &api.VolumeOperationStatus{Volumes: rows, Progress: progress}
		if op.Step == api.VolumeRestoring && op.Outcome == "" {
			status.BackupProgress = restored
		}
		if status.Source, status.Target = endsOf(v, rows); !proto.Equal(status, last) {
			if err := out.Send(status); err != nil {
				return err
			}
		}
		if last = status; op.Outcome != "" {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.Wake():
			w.Take()
		case <-tick.C:
			progress, restored = s.progressOf(ctx, op), s.restoreProgress(ctx, rows)
		}
	}
}

// progressOf returns what the target of an operation is copying, or nil if it doesn't answer in time.
func (s *Server) progressOf(ctx context.Context, op *api.VolumeOperation) []*api.VolumeWork {
	if !volumeop.Steps[op.Step].HasWork {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*progressEvery)
	defer cancel()
	ask := &api.Ask{What: &api.Ask_Volumes{Volumes: &api.VolumeQuery{Progress: true}}}
	answer, _ := s.Nodes.Ask(ctx, op.Target, ask)
	return answer.GetVolumeWork()
}
