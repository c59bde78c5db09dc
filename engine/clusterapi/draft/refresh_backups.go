package draft

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// recentBackupAge is the age up to which a backup counts as one from before a refresh.
const recentBackupAge = time.Hour

// findRecentBackups returns the recent backups of the volumes that the services of a refresh write to.
func (d *Draft) findRecentBackups(v state.View, now time.Time) (recent []*api.RefreshBackup) {
	isDone := map[string]bool{} // by volume, as each of its copies has a row
	for _, row := range v.VolumesOf(d.Release.Stack) {
		i := slices.IndexFunc(d.refreshPlan.services, func(name string) bool {
			svc := v.Service(spec.ServiceID(d.Release.Stack, name))
			return v.MayWrite(svc, svc.Version, row)
		})
		if i < 0 || isDone[row.Id] {
			continue
		}
		if row.InTrash() {
			continue // no task uses it
		}
		isDone[row.Id] = true
		writer := d.refreshPlan.services[i]
		if row.Kind == api.VolumeFolder {
			d.warnf("warning: %s writes to the host folder %s, which orch can't back up. A rollback doesn't undo what "+
				"the new image writes: copy the folder first.", writer, spec.Shown(row.Name()))
			continue
		}
		for _, backup := range newestOfEachCopy(v.BackupsOf(row.Id)) {
			// A backup that a wrong clock has dated far in the future may be of any age.
			if now.Sub(backup.TakenAt.AsTime()).Abs() <= recentBackupAge {
				recent = append(recent, &api.RefreshBackup{Volume: row.Id, Id: backup.Id})
			}
		}
	}
	return recent
}

// newestOfEachCopy returns the newest backup that can be restored for each copy of a volume. all has the newest first.
func newestOfEachCopy(all []*api.Backup) (newest []*api.Backup) {
	hasOne := map[string]bool{}
	for _, backup := range all {
		if backup.ExpiredAt == nil && len(backup.Corrupt) == 0 && !hasOne[backup.Copy] {
			hasOne[backup.Copy] = true
			newest = append(newest, backup)
		}
	}
	return newest
}
