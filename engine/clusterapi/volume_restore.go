package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/engine/backup/target"
	"orch/engine/security/audit"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// PlanVolumeRestore returns what RestoreVolume would do, or why it can't. The plan only has the id of an operation if
// that is in progress already.
func (s *Server) PlanVolumeRestore(
	ctx context.Context, r *connect.Request[api.RestoreVolumeRequest],
) (*connect.Response[api.VolumeRestore], error) {
	found, err := s.findForRestore(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	v := s.Store.View()
	plan, err := backup.RestoreWith(v, r.Msg, found, previewOperationID, ca.From(ctx).ID, time.Now())
	if err != nil {
		return nil, withRefusalCode(withAdvice(v, err))
	}
	return connect.NewResponse(describeRestore(v, plan)), nil
}

// RestoreVolume starts to give a volume the data of a backup. If that is in progress already, it changes nothing.
func (s *Server) RestoreVolume(
	ctx context.Context, r *connect.Request[api.RestoreVolumeRequest],
) (*connect.Response[api.VolumeRestore], error) {
	// The caller needs the rights to the stack of the backup, and to the stack that gets the data. They can differ with
	// --as, and decideAndPropose checks the second one.
	if err := s.mayChange(ctx, api.StackOfSubject(r.Msg.Volume)); err != nil {
		return nil, err
	}
	found, err := s.findForRestore(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	var out *api.VolumeRestore
	receivingStack := stackOfVolume(cmp.Or(r.Msg.As, r.Msg.Volume))
	err = s.decideAndPropose(ctx, receivingStack, func(v state.View) (*api.Command, error) {
		plan, err := backup.RestoreWith(v, r.Msg, found, newOperationID(), ca.From(ctx).ID, time.Now())
		if err != nil {
			return nil, withRefusalCode(withAdvice(v, err))
		}
		out = describeRestore(v, plan)
		var filled []string
		for _, x := range plan.Volumes {
			source := "backup " + x.Backup.ShortID()
			if x.Replay != nil {
				source = fmt.Sprintf("%s until %s", x.Replay.History, x.Replay.Promised.AsTime().Format(time.RFC3339))
			}
			filled = append(filled, source+" into "+x.Id)
		}
		audit.Describe(ctx, &api.AuditEntry{Detail: strings.Join(filled, ", ") + " on " + out.Move.To})
		if changes := plan.Changes(); changes != nil {
			return &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: changes}}, nil
		}
		return nil, nil // this restore is in progress already
	})
	return respond(out, err)
}

// findForRestore looks up what the state can't say about a request: how far the stack's histories reach, and the restic
// snapshot that the request names, if that has no row.
func (s *Server) findForRestore(ctx context.Context, r *api.RestoreVolumeRequest) (found backup.Findings, err error) {
	v := s.Store.View()
	// Only those who may restore it can make the engine run restic, or a command in a task.
	if roleOf(v, ca.From(ctx)) == api.RoleView || s.mayChange(ctx, api.StackOfSubject(r.Volume)) != nil {
		return found, nil
	}
	if backup.IsUnlisted(v, r) {
		found.Unlisted, err = target.Unlisted(ctx, v, s.Key, r.Volume, r.Backup)
		if err != nil {
			// No target had the snapshot to offer, and the message names each one that couldn't be read, with its
			// error. With Unavailable, clients would retry as if the cluster had no leader, even for a mistyped id.
			return found, connect.NewError(connect.CodeNotFound, err)
		}
	}
	found.Spans = s.findSpans(ctx, backup.SpanQueries(v, r))
	return found, nil
}

// spansTimeout is the time limit for the histories of a stack to list their spans.
const spansTimeout = 8 * time.Second

// findSpans asks histories concurrently. It leaves out those that fail, whose backups the plan then goes by.
func (s *Server) findSpans(ctx context.Context, queries []backup.SpanQuery) map[string][]*api.HistorySpan {
	if s.Spans == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, spansTimeout)
	defer cancel()
	var asking sync.WaitGroup
	var mu sync.Mutex
	byVolume := map[string][]*api.HistorySpan{}
	for _, q := range queries {
		asking.Go(func() {
			spans, err := s.Spans(ctx, q.Task.Id, q.History)
			if err != nil {
				s.Logger.Warn("cannot list the spans of a history", "volume", q.Volume, "error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			byVolume[q.Volume] = spans
		})
	}
	asking.Wait()
	return byVolume
}

// describeRestore returns a restore as clients get it.
func describeRestore(v state.View, r *backup.Restoration) *api.VolumeRestore {
	move := describeOperation(v, r.Started)
	markHistories(v, move.Volumes)
	return &api.VolumeRestore{
		Move: move, Volumes: r.Volumes, Pauses: r.Operation.GetPauses(),
		Warnings: r.Warnings, WarningDetails: r.WarningDetails,
	}
}
