package backup

import (
	"cmp"
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// A backup is due when its interval has passed, and late, which raises an alert, once a grace period has passed as
// well. For example, an hourly backup from 12:00 that took 5 minutes is due again at 13:00, and late at 13:35.

// The time that a backup may be overdue before it is late is half of its interval, within these bounds.
const shortestGrace, longestGrace = 5 * time.Minute, 6 * time.Hour

func grace(every time.Duration) time.Duration { return min(max(every/2, shortestGrace), longestGrace) }

// lateAt returns when a declared track is late, or the zero time if it can't become late as things are.
// The time doesn't depend on runs, so it also comes if none starts.
func (t *track) lateAt(v state.View) time.Time {
	if !t.isCluster() && t.row == nil {
		return time.Time{} // there is nothing to lose
	}
	last := t.newestGood()
	if last == nil {
		return t.firstBackupLateAt(v)
	}
	overdue := overdueAt(last, t.spec)
	if t.spec.Consistency == api.ConsistencyDump {
		return t.dumpLateAt(v, overdue)
	}
	return overdue
}

// firstBackupLateAt is lateAt for a track that has no good backup.
func (t *track) firstBackupLateAt(v state.View) time.Time {
	margin := grace(t.spec.Every.AsDuration())
	if t.isCluster() {
		return v.BackupTarget(t.target).CreatedAt.AsTime().Add(margin)
	}
	if !t.row.Exists && !t.row.Unowned {
		return time.Time{} // the volume has no data yet, not even a copy that awaits its adoption
	}
	declaredAt := t.declaredSince(v, func(b *api.BackupSpec) bool { return b != nil })
	return span.Later(declaredAt, t.row.CreatedAt.AsTime()).Add(margin)
}

// overdueAt returns by when the backup after b should be complete. That one is assumed to take as long as b did.
func overdueAt(b *api.Backup, spec *api.BackupSpec) time.Time {
	every, took := spec.Every.AsDuration(), b.Took.AsDuration()
	nextStart := takenAt(b).Add(max(every, took)) // a track makes one backup at a time
	return nextStart.Add(took + grace(every))
}

// dumpLateAt is lateAt for a dump. overdue is when it would be late by its age alone. A dump needs a running task, and
// nothing is written without one. So if an operator stops the tasks before overdue, the dump doesn't become late. If
// they start again after overdue, they get shortestGrace to make the next dump.
func (t *track) dumpLateAt(v state.View, overdue time.Time) time.Time {
	var runningSince time.Time // of the oldest live task; span.Earlier ignores the zero time
	for _, task := range t.tasks(v) {
		if state.Live(task) {
			runningSince = span.Earlier(runningSince, task.CreatedAt.AsTime())
		} else if task.Status.GetStateSince().AsTime().After(overdue) {
			return overdue // the dump was already late when this task stopped
		}
	}
	if t.isDumpSuspended(v) {
		// The tasks of a stopped stack are deleted, but an attempt at a dump shows that they were still there.
		run := t.openOrLastRun(api.RunBackup)
		attemptedAt := cmp.Or(run.GetEndedAt(), run.GetCreatedAt()).AsTime()
		if attemptedAt.After(overdue) {
			return overdue
		}
		return time.Time{}
	}
	if runningSince.After(overdue) {
		return runningSince.Add(shortestGrace) // no task ran at overdue, so there was no chance of a dump
	}
	return overdue
}

// isDumpSuspended reports whether a track needs a task for its dump, and an operator has stopped all that use the
// volume.
func (t *track) isDumpSuspended(v state.View) bool {
	if t.spec.Consistency != api.ConsistencyDump || t.row == nil {
		return false
	}
	if slices.ContainsFunc(t.tasks(v), state.Live) {
		return false
	}
	return v.Stack(t.row.Stack()).GetStopped() || len(v.VolumeUsers(t.row)) == 0
}

// declaredSince returns since when all releases have declared a backup that meets a condition. If all releases in the
// history have, it returns the zero time, so that frequent releases can't put lateness off.
func (t *track) declaredSince(v state.View, meets func(*api.BackupSpec) bool) (since time.Time) {
	for _, release := range slices.Backward(v.Releases(t.release.Stack)) {
		if release.Number > t.release.Number {
			continue // it isn't in force
		}
		if !meets(declaredBackup(release, t.id)) {
			return since
		}
		since = release.CreatedAt.AsTime()
	}
	return time.Time{}
}
