package clusterapi

import (
	"cmp"
	"context"
	"fmt"
	"strings"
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
	unlisted, err := s.findUnlisted(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	v := s.Store.View()
	plan, err := backup.RestoreUnlisted(v, r.Msg, unlisted, previewOperationID, ca.From(ctx).ID, time.Now())
	if err != nil {
		return nil, withRefusalCode(err)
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
	unlisted, err := s.findUnlisted(ctx, r.Msg)
	if err != nil {
		return nil, err
	}
	var out *api.VolumeRestore
	receivingStack := stackOfVolume(cmp.Or(r.Msg.As, r.Msg.Volume))
	err = s.decideAndPropose(ctx, receivingStack, func(v state.View) (*api.Command, error) {
		plan, err := backup.RestoreUnlisted(v, r.Msg, unlisted, newOperationID(), ca.From(ctx).ID, time.Now())
		if err != nil {
			return nil, withRefusalCode(err)
		}
		out = describeRestore(v, plan)
		var filled []string
		for _, x := range plan.Volumes {
			filled = append(filled, fmt.Sprintf("backup %s into %s", x.Backup.ShortID(), x.Id))
		}
		audit.Describe(ctx, &api.AuditEntry{Detail: strings.Join(filled, ", ") + " on " + out.Move.To})
		if changes := plan.Changes(); changes != nil {
			return &api.Command{Kind: &api.Command_ChangeBackups{ChangeBackups: changes}}, nil
		}
		return nil, nil // this restore is in progress already
	})
	return respond(out, err)
}

// findUnlisted looks on the backup target for the restic snapshot that a request names, if the state has no row for it.
// Otherwise it returns nil. With nil, backup.RestoreUnlisted is an ordinary restore, which only knows the backups that
// have rows.
func (s *Server) findUnlisted(ctx context.Context, r *api.RestoreVolumeRequest) (*api.Backup, error) {
	v := s.Store.View()
	if !backup.IsUnlisted(v, r) {
		return nil, nil
	}
	// Only those who may restore it can make the engine run restic.
	if roleOf(v, ca.From(ctx)) == api.RoleView || s.mayChange(ctx, api.StackOfSubject(r.Volume)) != nil {
		return nil, nil
	}
	b, err := target.Unlisted(ctx, v, s.Key, r.Volume, r.Backup)
	if err != nil {
		// No target had the snapshot to offer, and the message names each one that couldn't be read, with its error.
		// With Unavailable, clients would retry as if the cluster had no leader, even for a mistyped id.
		return nil, connect.NewError(connect.CodeNotFound, err)
	}
	return b, nil
}

// describeRestore returns a restore as clients get it.
func describeRestore(v state.View, r *backup.Restoration) *api.VolumeRestore {
	return &api.VolumeRestore{
		Move: describeOperation(v, r.Started), Volumes: r.Volumes,
		Warnings: r.Warnings, WarningDetails: r.WarningDetails,
	}
}
