package backup

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// IsUnlisted reports whether a request names a backup that has no row, of a volume that the cluster knows. Its target
// may have it all the same: from another fork, or from after the state that was restored.
func IsUnlisted(v state.View, r *api.RestoreVolumeRequest) bool {
	if r.Backup == "" || r.Volume == api.ClusterSubject {
		return false
	}
	listed := v.BackupsOf(r.Volume)
	if len(listed) == 0 && len(v.Copies(r.Volume)) == 0 {
		return false
	}
	return !slices.ContainsFunc(listed, func(b *api.Backup) bool { return strings.HasPrefix(b.Id, r.Backup) })
}

// completeUnlisted fills in what restic doesn't store about an unlisted backup: the owner and mode of the volume's
// folder (Root), its runtime, and how to load a dump. It takes these from the volume's other backups, rows and
// declaration.
func completeUnlisted(v state.View, unlisted *api.Backup) (*api.Backup, error) {
	b := proto.CloneOf(unlisted)
	s := loadSubject(v, unlisted.Subject)
	similar := first(s.backups, func(other *api.Backup) bool { return other.Copy == b.Copy })
	if similar == nil {
		similar = firstOrNil(s.backups)
	}
	b.Root = similar.GetRoot()
	b.Runtime = similar.GetRuntime()
	if b.Runtime == "" {
		b.Runtime = firstOrNil(v.Copies(s.id)).GetRuntime()
	}
	if !isDump(b) {
		return b, nil
	}
	// The repository doesn't have the command that loads a dump, so the newest declaration of one provides it.
	specs := []*api.BackupSpec{declaredBackup(s.release, s.id)}
	for _, o := range s.backups {
		specs = append(specs, o.Spec)
	}
	b.Spec = first(specs, func(o *api.BackupSpec) bool { return o.GetConsistency() == api.ConsistencyDump })
	if b.Spec == nil {
		return nil, refuse(state.Invalid, "backup %s is a dump, but volume %q has no command to load one: declare "+
			"its backup with `consistency = dump(...)` first", b.ShortID(), s.id)
	}
	return b, nil
}

// unlistedWarning says what isn't known about a backup without a row.
func unlistedWarning(b *api.Backup) string {
	text := fmt.Sprintf("this cluster has no record of backup %s, so another one may have made it", b.ShortID())
	if b.Root == nil {
		text += "; the owner and the mode of the volume's own folder may not be restored"
	}
	return text
}
