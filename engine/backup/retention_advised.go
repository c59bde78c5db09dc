package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/internal/span"
)

// Plans, warnings and doctor name backups as the way to get data back. Retention keeps those backups for as long as the
// trash keeps data. Nothing records which ones were named, so the rules here go by the occasions for such advice.

// maxRestoreSeries is how long a series of restores can keep a backup that its policy has given up. Without a limit, a
// stack that is reset every night would keep all of its backups for ever.
const maxRestoreSeries = 7 * day

// mayBeAdvised returns which of a track's backups, newest first, an operator may have been told to return to.
func (p *pass) mayBeAdvised(t *track, all []*api.Backup) map[*api.Backup]bool {
	if t.isCluster() {
		return nil
	}
	stack := api.StackOfSubject(t.id)
	advised := keptForRestore(all, t.spec.Keep, recentRestoreAt(p.v, stack, p.now))
	for _, id := range backupsOfRecentRefreshes(p.v, stack, p.now) {
		advised[first(all, func(b *api.Backup) bool { return b.Id == id })] = true // a nil key does no harm
	}
	return advised
}

// keptForRestore returns which of a track's backups, newest first, stay because of a restore at a time. These are all
// that the policy has kept at any point of the week before. The zero time keeps none.
func keptForRestore(all []*api.Backup, keep *api.BackupKeep, at time.Time) map[*api.Backup]bool {
	kept := map[*api.Backup]bool{}
	weekBefore := at.Add(-maxRestoreSeries)
	older := filter(all, func(b *api.Backup) bool { return takenAt(b).Before(weekBefore) })
	if len(older) > 0 {
		kept = retained(older, keep, takenAt(older[0])) // retention ran when the newest of them was added
	}
	for _, b := range all {
		if !takenAt(b).Before(weekBefore) && !takenAt(b).After(at) {
			kept[b] = true
		}
	}
	return kept
}

// recentRestoreAt returns the last time at which data of a stack was replaced, or a restore was attempted. It returns
// the zero time if that isn't recent. Any volume counts, as a restore also names backups of the volumes that it skips.
func recentRestoreAt(v state.View, stack string, now time.Time) (last time.Time) {
	for _, row := range filter(v.VolumesOf(stack), isManagedOutsideTrash) {
		times := recordedReplacements(v, row)
		times = append(times, replacedAt(v, row), row.Origin.GetAt().AsTime(), attemptedRestoreAt(row, now))
		for _, at := range times {
			if isWithinTrashTime(at, now) {
				last = span.Later(last, at)
			}
		}
	}
	return last
}

// attemptedRestoreAt returns when a row's restore or recovery has ended, or now if it is in progress. It returns the
// zero time if the row's last operation is of another kind. A failure counts, as doctor advises the same backup again.
func attemptedRestoreAt(row *api.Volume, now time.Time) time.Time {
	switch {
	case row.Operation == nil || !volumeop.Of(row.Operation).Restores:
		return time.Time{}
	case row.Busy():
		return now
	}
	return row.Operation.EndedAt.AsTime()
}

// backupsOfRecentRefreshes returns the ids of the backups that lead back from a stack's recent refreshes.
func backupsOfRecentRefreshes(v state.View, stack string, now time.Time) (ids []string) {
	for _, release := range v.Releases(stack) {
		if !isWithinTrashTime(release.CreatedAt.AsTime(), now) {
			continue
		}
		for _, b := range release.Refresh.GetBackups() {
			ids = append(ids, b.Id)
		}
	}
	return ids
}

// isWithinTrashTime reports whether data that was replaced at a time would still be in the trash. A time that a wrong
// clock has put far in the future doesn't count, or nothing would expire until then.
func isWithinTrashTime(at, now time.Time) bool { return now.Sub(at).Abs() < api.TrashFor }
