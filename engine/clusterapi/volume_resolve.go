package clusterapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/state"
)

// ResolveVolumes returns the interceptor that lets requests refer to a volume by any of its names, so that handlers
// only see ids. A rename doesn't change the id under which a volume is stored.
//
// A name can be ambiguous. If shop/old is renamed to shop/data and replaces a volume of that name, there are two:
//
//	volume    id         name
//	renamed   shop/old   shop/data
//	replaced  shop/data  only its id
//
// In most requests, shop/data then means the renamed volume, even in those that list backups. The exceptions are:
//   - Undelete, purge and remove mean the replaced volume while it has a copy in the trash.
//   - A restore means the replaced volume if it names one of that volume's backups.
//   - A deletion of backups means the replaced volume while that has any.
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

// resolveVolumes replaces the names of volumes in a request with their ids.
func resolveVolumes(v state.View, r connect.AnyRequest) error {
	switch m := r.Any().(type) {
	case *api.VolumeRequest:
		method := r.Spec().Procedure
		if strings.HasSuffix(method, "/UndeleteVolume") || strings.HasSuffix(method, "/PurgeVolume") {
			m.Volume = resolveIncludingTrash(v, m.Volume)
		} else {
			m.Volume = resolveVolume(v, m.Volume)
		}
	case *api.RemoveVolumeRequest:
		// Removing the replaced volume twice must not remove the one that has its name now.
		m.Volume = resolveIncludingTrash(v, m.Volume)
	case *api.MoveVolumeRequest:
		m.Volume = resolveVolume(v, m.Volume)
	case *api.RestoreVolumeRequest:
		return resolveRestore(v, m)
	case *api.OpenTunnelRequest:
		if m.Archive != nil {
			m.Target = resolveVolume(v, m.Target)
		}
	case *api.ListBackupsRequest:
		m.Subject = resolveVolume(v, m.Subject)
	case *api.RunBackupRequest:
		m.Subject = resolveVolume(v, m.Subject)
	case *api.CancelBackupRequest:
		m.Subject = resolveVolume(v, m.Subject)
	case *api.DeleteBackupsRequest:
		return resolveBackupDeletion(v, m)
	}
	return nil
}

// resolveVolume returns the id that STACK/NAME stands for: itself, if a copy outside the trash is stored under it.
// Otherwise it is the id of the volume that was renamed to it, if there is one, which StoredVolume looks up.
func resolveVolume(v state.View, name string) string {
	if slices.ContainsFunc(v.Copies(name), func(row *api.Volume) bool { return !row.InTrash() }) {
		return name
	}
	return v.StoredVolume(name)
}

// resolveIncludingTrash is like resolveVolume, but a copy in the trash counts, too.
func resolveIncludingTrash(v state.View, name string) string {
	if len(v.Copies(name)) > 0 {
		return name
	}
	return v.StoredVolume(name)
}

// resolveRestore resolves the volume whose backup is restored, and the optional other volume to restore into (--as).
func resolveRestore(v state.View, m *api.RestoreVolumeRequest) error {
	givenVolume, givenAs := m.Volume, m.As
	isIDAlready := m.Backup != "" && hasBackup(v, givenVolume, m.Backup)
	if !isIDAlready {
		m.Volume = resolveVolume(v, givenVolume)
	}
	m.As = resolveVolume(v, givenAs)
	// Only a clash that resolving has caused is reported here, where both names are still known.
	if m.As == m.Volume && givenAs != givenVolume {
		return fmt.Errorf("%q and %q are names of the same volume: give --as another one", givenVolume, givenAs)
	}
	return nil
}

// resolveBackupDeletion refuses a request that could delete the backups of another volume than the operator means.
func resolveBackupDeletion(v state.View, m *api.DeleteBackupsRequest) error {
	replacedID, renamedID := m.Subject, v.StoredVolume(m.Subject)
	if renamedID == replacedID {
		return nil // no volume was renamed to this name
	}
	deletesAll := len(m.Ids) == 0

	if len(v.BackupsOf(replacedID)) > 0 {
		// The first id shows which volume the operator means. The handler looks all of them up under that volume.
		if deletesAll || hasBackup(v, replacedID, m.Ids[0]) {
			return nil // the subject is the replaced volume's id already
		}
		// ListBackups shows the renamed volume's backups under this name, and the operator may have mistaken them for
		// the replaced volume's. So, unlike a restore, a deletion doesn't fall back to the renamed volume.
		return fmt.Errorf("%s is not one of the backups that are stored as %q, which belong to a volume that a "+
			"rename has replaced: --all deletes those. The volume that has the name now is stored as %q",
			m.Ids[0], replacedID, renamedID)
	}

	// Either the rename replaced no volume, or that volume has no backups left.
	if !deletesAll {
		m.Subject = resolveVolume(v, m.Subject) // look the ids up where ListBackups has shown them
		return nil
	}
	// This may repeat the --all that has deleted the replaced volume's backups. It must not go on to the renamed one's.
	if len(v.BackupsOf(renamedID)) > 0 {
		return fmt.Errorf("the backups of %q are stored as %q: use that name to delete them all", m.Subject, renamedID)
	}
	return nil
}

// hasBackup reports whether a backup whose id starts with a prefix is stored under the id of a volume.
func hasBackup(v state.View, volumeID, prefix string) bool {
	return slices.ContainsFunc(v.BackupsOf(volumeID), func(b *api.Backup) bool {
		return strings.HasPrefix(b.Id, prefix)
	})
}
