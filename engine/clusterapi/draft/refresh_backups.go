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

const (
	// recentBackupAge is the age up to which a backup counts as one from before a refresh.
	recentBackupAge = time.Hour
	// newBackupAge is the age up to which an operator has probably made it for this refresh.
	newBackupAge = 5 * time.Minute
)

const rollbackRisk = "A rollback doesn't undo what the new image writes"

// findRecentBackups returns the recent backups of the volumes that the services of a refresh write to. It says how old
// they are, and warns about each volume that has none.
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
			d.warnf("warning: %s writes to the host folder %s, which orch can't back up. %s: copy the folder first.",
				writer, spec.Shown(row.Name()), rollbackRisk)
			continue
		}
		backups := newestOfEachCopy(v.BackupsOf(row.Id))
		// A backup that a wrong clock has dated far in the future may be of any age.
		isOld := func(b *api.Backup) bool { return now.Sub(b.TakenAt.AsTime()).Abs() > recentBackupAge }
		if len(backups) == 0 || slices.ContainsFunc(backups, isOld) {
			d.warnOfMissingBackup(writer, row)
		} else {
			d.noteAgeOfBackups(writer, row, backups, now)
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

// noteAgeOfBackups says how many writes a return to the recent backups of a volume would drop, unless they are as good
// as new.
func (d *Draft) noteAgeOfBackups(writer string, row *api.Volume, backups []*api.Backup, now time.Time) {
	var oldest time.Time
	for _, b := range backups {
		oldest = span.Earlier(oldest, b.TakenAt.AsTime())
	}
	if now.Sub(oldest) > newBackupAge {
		d.warnf("note: if the new image of %s damages volume %s, only a backup from %s leads back, without what was "+
			"written since: `orch backup run %s` makes a newer one.",
			writer, row.Id, oldest.UTC().Format("15:04 MST"), shellwords.Quote(row.Id))
	}
}

func (d *Draft) warnOfMissingBackup(writer string, row *api.Volume) {
	isItsBackup := func(vol *api.VolumeSpec) bool { return vol.Backup != nil && spec.MayName(vol.Name, row.Name()) }
	if !slices.ContainsFunc(d.Release.Spec.Volumes, isItsBackup) {
		d.warnf("warning: %s writes to volume %s, which has no backups. %s: %s.",
			writer, row.Id, rollbackRisk, spec.HowToDeclareBackups(d.Release.Spec))
		return
	}
	d.warnf("warning: %s writes to volume %s, which has no backup from the last %s. %s: run `orch backup run %s` "+
		"first.", writer, row.Id, span.Format(recentBackupAge), rollbackRisk, shellwords.Quote(row.Id))
}
