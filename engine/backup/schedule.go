package backup

import (
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// The pause after a failure doubles from firstRetry to lastRetry. It starts at firstStopRetry if tasks are stopped.
const firstRetry, firstStopRetry, lastRetry = time.Minute, 10 * time.Minute, time.Hour

// scheduleBackup starts a backup of a track if one is due.
func (p *pass) scheduleBackup(t *track) {
	if t.spec == nil || t.runOf(t.open, api.RunBackup) != nil {
		return
	}
	due := t.backupDue(p.v)
	if t.isCluster() {
		due = p.stateDue(t, due)
	}
	if p.reached(due) {
		p.startScheduled(t.subject, t.newBackup(p.v, p.now))
	}
}

// backupDue returns when the next backup of a declared track is due; zero: at once.
func (t *track) backupDue(v state.View) (due time.Time) {
	every, last := t.spec.Every.AsDuration(), t.runOf(t.ended, api.RunBackup)
	if b := t.newest(); b != nil && last.GetOutcome() != api.OutcomeFailed {
		due = b.TakenAt.AsTime().Add(every)
		if last.GetWork().GetSnapshot() == b.Id { // from start to start, or the backups would drift
			due = last.CreatedAt.AsTime().Add(every)
		}
		if at := span.Later(t.filledAt(), t.returnedAt(b)); b.TakenAt.AsTime().Before(at) {
			due = span.Earlier(due, at)
		}
		if t.isCalled() {
			due = time.Time{}
		}
	}
	return span.Later(due, t.retryAt(v, last, every))
}

// filledAt returns when a track's copy got data that its backups can't have, by an import or from another volume's
// backup, or else the zero time. A copy that started empty doesn't count: see DESIGN.md.
func (t *track) filledAt() time.Time {
	op := t.row.GetOperation()
	isForeign := op.GetKind() == api.OperationImport || op.GetKind() == api.OperationRestore && op.RunSubject != t.id
	if !isForeign || op.Outcome != api.OutcomeSucceeded || op.Generation != t.row.Generation {
		return time.Time{}
	}
	return t.row.ChosenAt.AsTime()
}

// retryAt returns the end of the pause after a run that didn't succeed, or else the zero time. last may be nil.
func (s *subject) retryAt(v state.View, last *api.BackupRun, every time.Duration) time.Time {
	if last == nil || last.Outcome == api.OutcomeSucceeded {
		return time.Time{}
	}
	end, pause := last.EndedAt.AsTime(), firstRetry
	follows := func(at time.Time) bool { return at.After(end) && !state.IsMisdated(at, end) }
	switch {
	case follows(s.release.GetCreatedAt().AsTime()), follows(v.BackupTarget(last.Target).GetUpdatedAt().AsTime()):
		return time.Time{} // that may have been the repair
	case last.Outcome == api.OutcomeCancelled:
		pause = lastRetry
	case last.Kind == api.RunBackup && last.Spec.GetConsistency() == api.ConsistencyStop:
		pause = firstStopRetry
	}
	return end.Add(min(pause<<min(last.Failures, 10), lastRetry, max(every, firstRetry)))
}
