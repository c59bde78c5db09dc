package backup

import (
	"cmp"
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
	rows := v.BackupsOf(r.Volume)
	return r.Backup != "" && r.Volume != api.ClusterSubject && len(rows)+len(v.Copies(r.Volume)) > 0 &&
		!slices.ContainsFunc(rows, func(b *api.Backup) bool { return strings.HasPrefix(b.Id, r.Backup) })
}

// completed returns an unlisted backup with what only rows record, which it takes from the volume and its backups.
func completed(v state.View, unlisted *api.Backup) (*api.Backup, error) {
	b, s := proto.CloneOf(unlisted), load(v, unlisted.Subject)
	like := cmp.Or(first(s.backups, func(o *api.Backup) bool { return o.Copy == b.Copy }), cmp.Or(s.backups...))
	b.Root, b.Runtime = like.GetRoot(), cmp.Or(like.GetRuntime(), cmp.Or(v.Copies(s.id)...).GetRuntime())
	if b.Spec.GetConsistency() != api.ConsistencyDump {
		return b, nil
	}
	specs := []*api.BackupSpec{declared(s.release, s.id)}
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
