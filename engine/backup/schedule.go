package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// The pause after a failure doubles with each further one.
const (
	firstRetry     = time.Minute
	firstStopRetry = 10 * time.Minute // instead of firstRetry, if each attempt stops tasks
	maxRetryPause  = time.Hour
)

// scheduleBackup starts a backup of a track if one is due.
func (p *pass) scheduleBackup(t *track) {
	if !t.isDeclared() || t.openRun(api.RunBackup) != nil {
		return
	}
	due := t.backupDue(p.v)
	if t.isCluster() {
		due = p.stateDue(t, due)
	}
	if p.reachedOrWake(due) {
		p.startScheduled(t.subject, t.newBackup(p.v, p.now))
	}
}

// backupDue returns when the next backup of a declared track is due; zero: at once.
func (t *track) backupDue(v state.View) time.Time {
	last := t.lastRun(api.RunBackup)
	return span.Later(t.backupNeededAt(last), t.retryAt(v, last, t.spec.Every.AsDuration()))
}

// backupNeededAt is backupDue without the pause after a failure. last is the track's last attempt, or nil.
func (t *track) backupNeededAt(last *api.BackupRun) time.Time {
	newest := t.newestOnTarget()
	// It is needed now if it is the first, a retry, or has to follow a new backup of the stack's database.
	if newest == nil || hasFailed(last) || t.isDueForSet() {
		return time.Time{}
	}
	start := takenAt(newest)
	if last.GetWork().GetSnapshot() == newest.Id { // count from start to start, or the backups would drift
		start = last.CreatedAt.AsTime()
	}
	due := start.Add(t.spec.Every.AsDuration())

	// Data that has replaced what the newest backup has is unprotected, so it doesn't wait for the schedule.
	replacedAt := span.Later(t.importedAt(), t.undeletedAt(newest))
	replacedAt = span.Later(replacedAt, t.replayedAt(newest))
	if takenAt(newest).Before(replacedAt) {
		return span.Earlier(due, replacedAt)
	}
	return due
}

// importedAt returns when a track's copy got data that its backups can't have, by an import or from another volume's
// backup, or else the zero time. A copy that started empty doesn't count: an immediate backup of it would become the
// newest, just when the operator wants to restore the one before.
func (t *track) importedAt() time.Time {
	op := t.row.GetOperation()
	isFromOtherVolume := op.GetKind() == api.OperationRestore && state.RestoredFrom(t.row) != t.id
	isForeign := isFromOtherVolume || op.GetKind() == api.OperationImport
	if !isForeign || op.Outcome != api.OutcomeSucceeded {
		return time.Time{}
	}
	if op.Generation != t.row.Generation {
		return time.Time{} // the row has other data by now
	}
	return t.row.ChosenAt.AsTime() // set by the operation's commit
}

// replayedAt returns when a track's copy was filled from its history in place of the data in b, or else the zero time.
func (t *track) replayedAt(b *api.Backup) time.Time {
	if t.row.GetOrigin().GetReplay() == nil || isSinceOrigin(b, t.row) {
		return time.Time{}
	}
	return t.row.ChosenAt.AsTime()
}

// retryAt returns the end of the pause after a run that didn't succeed, or else the zero time. last may be nil.
func (s *subject) retryAt(v state.View, last *api.BackupRun, every time.Duration) time.Time {
	if last == nil || last.Outcome == api.OutcomeSucceeded {
		return time.Time{}
	}
	end := last.EndedAt.AsTime()
	// A release that a wrong clock has dated far in the future would otherwise cancel every pause until that date.
	isAfterEnd := func(at time.Time) bool { return at.After(end) && !state.IsMisdated(at, end) }
	releasedAt := s.release.GetCreatedAt().AsTime()
	if isAfterEnd(releasedAt) || isAfterEnd(v.BackupTarget(last.Target).GetUpdatedAt().AsTime()) {
		return time.Time{} // the new release or the changed target may have been the repair
	}
	interval := max(every, firstRetry) // a retry comes no later than the next regular run would
	return end.Add(min(retryPause(last), interval))
}

func retryPause(last *api.BackupRun) time.Duration {
	if last.Outcome == api.OutcomeCancelled {
		return maxRetryPause
	}
	pause := firstRetry
	if stopsTasks(last) {
		pause = firstStopRetry
	}
	doublings := min(attemptOf(last)-1, 10) // the limit keeps the shift from overflowing
	return min(pause<<doublings, maxRetryPause)
}
