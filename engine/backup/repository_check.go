package backup

import (
	"slices"
	"time"

	"orch/engine/api"
)

// restic trusts its index, so a backup can succeed in a repository that has lost data. A run therefore checks and
// repairs its repository before it backs up. This file decides how thoroughly.

// readAllDays is the number of days in which checks read all data of a repository.
const readAllDays = 30

// checkDepth is how thoroughly a run checks its repository before it backs up.
type checkDepth int

const (
	noCheck checkDepth = iota
	checkStructure
	readPartOfData
	readAllData
)

// repositoryCheck returns how a run checks its repository before it backs up the track, or nil if it doesn't.
func (t *track) repositoryCheck(run *api.BackupRun) *api.RepositoryCheck {
	check := &api.RepositoryCheck{}
	switch t.depthOfCheck(run) {
	case noCheck:
		return nil
	case checkStructure: // Parts stays 0, so no data is read
	case readPartOfData:
		check.Part, check.Parts = partToRead(run)
	case readAllData:
		check.Part, check.Parts = 1, 1
	}
	// The node is told which backups are known to lack data, so that it only reports new damage.
	for _, b := range t.unexpired {
		if b.Target != run.Target {
			continue
		}
		if lacksData(b) {
			check.Broken = append(check.Broken, b.ShortID())
		} else {
			check.Whole = append(check.Whole, b.ShortID())
		}
	}
	return check
}

// depthOfCheck applies the first rule that fits. The rules for retries come first, so that backups go on even if the
// deeper checks keep failing.
func (t *track) depthOfCheck(run *api.BackupRun) checkDepth {
	scheduled := !isRequested(run)
	attempt := attemptOf(run)
	previous := t.newestOnTarget()

	// The check itself may be what fails, as for lack of memory. So every fourth attempt goes without one, unless the
	// last attempt has found real damage.
	if scheduled && attempt%4 == 0 && !foundDamage(t.lastRun(api.RunBackup).GetWork()) {
		return noCheck
	}
	if previous == nil {
		return checkStructure // there is no earlier backup whose data could be read
	}
	if skipsData(run) {
		return checkStructure
	}
	if t.foundDamageSince(t.repairedUntil(run), run.Target) {
		return readAllData // this run is the repair
	}
	if isCapture(run) {
		return noCheck // a restore waits for it, and is about to read all of its data anyway
	}
	// Frequent backups would spend most of their time on checks, so one in an hour is enough. That includes the
	// search for corrupt files below, which may stay for days.
	if scheduled && attempt == 1 && isSamePeriod(t.startOf(previous), run.CreatedAt.AsTime(), time.Hour) {
		return noCheck
	}
	if len(previous.Corrupt) > 0 {
		return readAllData // only a read shows whether an operator has removed the corrupt files
	}
	if t.isFirstOfDay(run) {
		return readPartOfData
	}
	return checkStructure
}

// skipsData reports whether a run reads no data, even if damage is known. That is every second attempt of the schedule,
// because a read that can never finish must not prevent all backups.
func skipsData(run *api.BackupRun) bool {
	return !isRequested(run) && attemptOf(run)%2 == 0
}

// repairedUntil returns the time before which all damage that was found has been repaired, as seen by a new run.
// Every successful backup repairs the damage that was known at its start, unless it skipsData.
func (t *track) repairedUntil(next *api.BackupRun) time.Time {
	for _, run := range t.endedRuns {
		isOwnBackup := run.Kind == api.RunBackup && t.owns(run) && run.Target == next.Target
		if isOwnBackup && run.Outcome == api.OutcomeSucceeded && !skipsData(run) {
			return run.CreatedAt.AsTime()
		}
	}
	// Only the last few runs are kept, and none of them could repair anything. So recent damage counts as unrepaired.
	// Older damage is left to the daily parts, or a repair that can never finish would delay every backup for good.
	keepTryingFor := day + next.Spec.GetEvery().AsDuration() // the interval gives even weekly backups a second try
	return t.startOf(t.newestOnTarget()).Add(-keepTryingFor)
}

// foundDamageSince reports whether a read has met a damaged repository at or after a time. It counts the verifications
// of the track's backups on target, and the subject's restores from any target. A restore from another one only causes
// a needless read.
func (t *track) foundDamageSince(since time.Time, target string) bool {
	for _, run := range t.endedRuns {
		if run.Kind == api.RunRestore && foundDamage(run.Work) && !run.EndedAt.AsTime().Before(since) {
			return true
		}
	}
	for _, b := range t.unexpired {
		// The run that has checked a repository has also repaired it as far as possible, so its findings don't count.
		if b.Target != target || lacksData(b) {
			continue
		}
		if foundDamage(b.Check) && !b.Check.At.AsTime().Before(since) {
			return true
		}
	}
	return false
}

// partToRead divides a repository's data so that all of it is read within readAllDays: daily backups read one of 30
// parts, and weekly ones one of 4. The date chooses the part, counted from 1, so nothing has to be stored.
func partToRead(run *api.BackupRun) (part, parts uint32) {
	daysPerRead := max(1, int64(run.Spec.GetEvery().AsDuration()/day))
	count := max(1, readAllDays/daysPerRead)
	readsSinceEpoch := dayNumber(run.CreatedAt.AsTime()) / daysPerRead
	return uint32(readsSinceEpoch%count + 1), uint32(count)
}

func isSamePeriod(a, b time.Time, length time.Duration) bool {
	return a.Truncate(length).Equal(b.Truncate(length))
}

// startOf returns when a backup's run was created or, if that run is gone, when the backup was taken. For nil, it
// returns the Unix epoch.
func (s *subject) startOf(b *api.Backup) time.Time {
	run := first(s.endedRuns, func(r *api.BackupRun) bool { return b != nil && r.Work.GetSnapshot() == b.Id })
	if run != nil {
		return run.CreatedAt.AsTime()
	}
	return b.GetTakenAt().AsTime()
}

// isFirstOfDay reports whether a run is the one that reads its day's part of the data. All copies of a volume share
// one repository, so it isn't if any of them has been backed up on that day, or is reading data now.
func (s *subject) isFirstOfDay(run *api.BackupRun) bool {
	newest := first(s.backups, func(b *api.Backup) bool { return b.Target == run.Target })
	if isSamePeriod(s.startOf(newest), run.CreatedAt.AsTime(), day) {
		return false
	}
	return !slices.ContainsFunc(s.openRuns, func(other *api.BackupRun) bool {
		return other.Target == run.Target && other.RepositoryCheck.GetParts() > 0
	})
}
