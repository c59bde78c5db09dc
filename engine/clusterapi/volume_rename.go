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
	"orch/engine/security/ca"
	"orch/engine/state"
)

// RenameVolume gives a volume another name, as a new release of its stack.
func (s *Server) RenameVolume(
	ctx context.Context, r *connect.Request[api.RenameVolumeRequest],
) (*connect.Response[api.ApplyResponse], error) {
	stack, _, _ := strings.Cut(r.Msg.Volume, "/")
	if err := access.MayChange(s.Store.View(), ca.From(ctx), stack); err != nil {
		return nil, err
	}
	d, err := s.drafts().RenameVolume(ctx, r.Msg, ca.From(ctx).ID, time.Now())
	if err != nil {
		return nil, s.draftError(err)
	}
	return s.commit(ctx, d)
}

// presentID returns the id of a volume with its newest name, or "" if that is the name in its id.
func presentID(v state.View, id string) string {
	stack, stored, _ := strings.Cut(id, "/")
	if name := v.VolumeNames(stack).Present(stored); name != stored {
		return api.VolumeID(stack, name)
	}
	return ""
}

// ResolveVolumes returns the interceptor that lets requests refer to a volume by any of its names, so handlers only see
// ids. A volume that a rename has replaced keeps its id, which wins wherever it still has something to act on.
func ResolveVolumes(view func() state.View) connect.UnaryInterceptorFunc {
	return func(next connect.UnaryFunc) connect.UnaryFunc {
		return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
			if err := resolveVolumes(view(), r); err != nil {
				return nil, connect.NewError(connect.CodeInvalidArgument, err)
			}
			return next(ctx, r)
		}
	}
}

func resolveVolumes(v state.View, r connect.AnyRequest) error {
	resolve := func(id *string) {
		isLive := func(row *api.Volume) bool { return !row.InTrash() }
		if !slices.ContainsFunc(v.Copies(*id), isLive) {
			*id = v.StoredVolume(*id)
		}
	}
	hasBackup := func(id, start string) bool {
		return slices.ContainsFunc(v.BackupsOf(id), func(b *api.Backup) bool { return strings.HasPrefix(b.Id, start) })
	}
	switch m := r.Any().(type) {
	case *api.VolumeRequest:
		method := r.Spec().Procedure
		isForTrash := strings.HasSuffix(method, "/UndeleteVolume") || strings.HasSuffix(method, "/PurgeVolume")
		if !isForTrash || len(v.Copies(m.Volume)) == 0 {
			resolve(&m.Volume)
		}
	case *api.RemoveVolumeRequest:
		if len(v.Copies(m.Volume)) == 0 {
			resolve(&m.Volume)
		}
	case *api.MoveVolumeRequest:
		resolve(&m.Volume)
	case *api.RestoreVolumeRequest:
		volume, as := m.Volume, m.As
		if m.Backup == "" || !hasBackup(m.Volume, m.Backup) {
			resolve(&m.Volume)
		}
		if resolve(&m.As); m.As == m.Volume && as != volume {
			return fmt.Errorf("%q and %q are names of the same volume: give --as another one", volume, as)
		}
	case *api.OpenTunnelRequest:
		if m.Archive != nil {
			resolve(&m.Target)
		}
	case *api.ListBackupsRequest:
		resolve(&m.Subject)
	case *api.RunBackupRequest:
		resolve(&m.Subject)
	case *api.CancelBackupRequest:
		resolve(&m.Subject)
	case *api.DeleteBackupsRequest:
		stored := v.StoredVolume(m.Subject)
		switch hasOwn := hasBackup(m.Subject, ""); {
		case stored == m.Subject:
		case len(m.Ids) > 0 && !hasOwn:
			resolve(&m.Subject)
		case len(m.Ids) > 0 && !hasBackup(m.Subject, m.Ids[0]): // the operator may mean the replaced volume
			return fmt.Errorf("%s is not one of the backups that are stored as %q, which belong to a volume that a "+
				"rename has replaced: --all deletes those. The volume that has the name now is stored as %q",
				m.Ids[0], m.Subject, stored)
		case !hasOwn && hasBackup(stored, ""): // a repeated command must not reach further
			return fmt.Errorf("the backups of %q are stored as %q: use that name to delete them all", m.Subject, stored)
		}
	}
	return nil
}
