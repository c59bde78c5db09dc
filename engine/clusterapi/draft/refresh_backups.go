package draft

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/shellwords"
	"orch/internal/span"
)

// A new image may change its data so that the old one no longer starts on it. Then only a backup leads back.

// recentBackupAge is the age up to which a backup counts as one from just before a refresh.
const recentBackupAge = time.Hour

// findRecentBackups returns the recent backups of the volumes that the services of a refresh write to, and warns about
// each volume that has none.
func (d *Draft) findRecentBackups(v state.View, now time.Time) (recent []*api.RefreshBackup) {
	isDone := map[string]bool{} // by volume, as each of its copies has a row
	for _, row := range v.VolumesOf(d.Release.Stack) {
		i := slices.IndexFunc(d.refreshPlan.services, func(name string) bool {
			svc := v.Service(spec.ServiceID(d.Release.Stack, name))
			return v.MayWrite(svc, svc.Version, row)
		})
		if i < 0 || row.InTrash() || row.Kind == api.VolumeFolder || isDone[row.Id] {
			continue
		}
		isDone[row.Id] = true
		writer := d.refreshPlan.services[i]
		backups := newestOfEachCopy(v.BackupsOf(row.Id))
		// A backup that a wrong clock has dated far in the future may be of any age.
		isOld := func(b *api.Backup) bool { return now.Sub(b.TakenAt.AsTime()).Abs() > recentBackupAge }
		if len(backups) == 0 || slices.ContainsFunc(backups, isOld) {
			d.warnOfMissingBackup(writer, row)
		}
		for _, backup := range backups {
			if !isOld(backup) {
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

func (d *Draft) warnOfMissingBackup(writer string, row *api.Volume) {
	const risk = "A rollback doesn't undo what the new image writes"
	isItsBackup := func(vol *api.VolumeSpec) bool { return vol.Backup != nil && spec.MayName(vol.Name, row.Name()) }
	if !slices.ContainsFunc(d.Release.Spec.Volumes, isItsBackup) {
		d.warnf("warning: %s writes to volume %s, which isn't backed up. %s: `orch doc backup` shows how to "+
			"add backups.", writer, row.Id, risk)
		return
	}
	d.warnf("warning: %s writes to volume %s, which has no backup from the last %s. %s: run `orch backup run %s` "+
		"first.", writer, row.Id, span.Format(recentBackupAge), risk, shellwords.Quote(row.Id))
}
