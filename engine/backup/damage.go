package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// restic trusts its index, so a backup can succeed in a repository that has lost data. A run therefore checks and
// repairs its repository before it backs up. This file decides how thoroughly, and records what was found:
//
//   - A broken backup lacks some of its data. It is refuted.
//   - A corrupt file in the repository has wrong content. Any backup may depend on it, so each new backup's row names
//     it until an operator has removed it.
//
// In a run that makes a backup, run.Backup is the previous backup, and run.Failures counts the failures just before it.

// readAllDays is the number of days in which checks read all data of a repository.
const readAllDays = 30

// result is the work of a run or the check of a backup. It may be a nil pointer.
type result interface {
	GetError() string
	GetErrorCode() string
}

// errorCode returns the kind of a result's error, or "" if it has none.
func errorCode(r result) string {
	if r.GetError() == "" {
		return ""
	}
	if code := r.GetErrorCode(); code != "" {
		return code
	}
	return legacyErrorCode(r.GetError())
}

// foundDamage reports whether a result blames the repository, and not the node, the network or a job.
func foundDamage(r result) bool { return errorCode(r) == api.BackupErrorDamaged }

// isKeyless reports whether the repository of a backup has lost its keys, according to the last run that tried to write
// to it.
func (s *subject) isKeyless(b *api.Backup) bool {
	last := first(s.ended, func(r *api.BackupRun) bool {
		return r.Kind == api.RunBackup && r.Target == b.Target && r.Outcome != api.OutcomeCancelled
	})
	return errorCode(last.GetWork()) == api.BackupErrorKeyless
}

// lastRead returns the last verification or restore that shows whether the track's backups can be read, or nil.
func (t *track) lastRead() *api.BackupRun {
	return first(t.ended, func(run *api.BackupRun) bool { return t.owns(run) && isConclusiveRead(run) })
}

// isConclusiveRead reports whether a run has got as far as reading a backup. One that was cancelled, or has failed
// because of its node, says nothing about the target.
func isConclusiveRead(run *api.BackupRun) bool {
	reads := run.Kind == api.RunVerify || run.Kind == api.RunRestore
	if !reads || run.Work == nil {
		return false
	}
	// The read has worked, has shown that the backup is bad, or has itself failed.
	return run.Work.Error == "" || run.Work.Refuted || run.Work.Unreadable
}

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
	// The node is told which backups are known to lack data, so that it only reports new damage. Despite its name,
	// t.usable includes refuted backups.
	for _, b := range t.usable {
		if b.Target != run.Target {
			continue
		}
		if b.Check.GetOfRepository() { // such a check is only recorded if the backup lacks data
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
	attempt := run.Failures + 1
	previous := run.Backup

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
	// Frequent backups would spend most of their time on checks, so one in an hour is enough.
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
	attempt := run.Failures + 1
	return !isRequested(run) && attempt%2 == 0
}

// repairedUntil returns the time before which all damage that was found has been repaired, as seen by a new run.
func (t *track) repairedUntil(next *api.BackupRun) time.Time {
	for _, run := range t.ended {
		isOwnBackup := run.Kind == api.RunBackup && t.owns(run) && run.Target == next.Target
		if isOwnBackup && run.Outcome == api.OutcomeSucceeded && !skipsData(run) {
			return run.CreatedAt.AsTime()
		}
	}
	// Only failures and their retries are left. Older damage is left to the daily parts, or a repair that can never
	// finish would delay every backup for good.
	return t.startOf(next.Backup).Add(-next.Spec.GetEvery().AsDuration() - day)
}

// foundDamageSince reports whether a read has met a damaged repository at or after a time. It counts the verifications
// of the track's backups on target, and the subject's restores from any target. A restore from another one only causes
// a needless read.
func (t *track) foundDamageSince(since time.Time, target string) bool {
	for _, run := range t.ended {
		if run.Kind == api.RunRestore && foundDamage(run.Work) && !run.EndedAt.AsTime().Before(since) {
			return true
		}
	}
	for _, b := range t.usable {
		// The run that has checked a repository has also repaired it as far as possible, so its findings don't count.
		if b.Target != target || b.Check.GetOfRepository() {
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
	run := first(s.ended, func(r *api.BackupRun) bool { return b != nil && r.Work.GetSnapshot() == b.Id })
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
	return !slices.ContainsFunc(s.open, func(other *api.BackupRun) bool {
		return other.Target == run.Target && other.RepositoryCheck.GetParts() > 0
	})
}

// corruptAfter returns the Backup.corrupt of a run. Only a check that reads data shows that such files are gone.
func corruptAfter(run *api.BackupRun) []string {
	if found := run.Work.Damage.GetCorrupt(); len(found) > 0 || run.RepositoryCheck.GetParts() > 0 {
		return found
	}
	return run.Backup.GetCorrupt()
}

// refuteBroken returns the backups that a run has found to lack data, with a failed check. They aren't given up,
// because restic can restore the rest of their files, and what they lack may be put back. It skips the backups in lost,
// whose rows the same entry deletes.
func (p *pass) refuteBroken(s *subject, run *api.BackupRun, lost []*api.Backup) (refuted []*api.Backup) {
	for _, b := range s.backupsLike(run) { // same target and copy
		isBroken := slices.Contains(run.Work.Damage.GetBroken(), b.ShortID())
		if !isBroken || slices.Contains(lost, b) {
			continue
		}
		b = proto.CloneOf(b)
		b.Check = &api.BackupCheck{
			At: timestamppb.New(p.now), NodeName: run.NodeName, OfRepository: true,
			Error: "the target has lost some of its data",
		}
		refuted = append(refuted, b)
	}
	return refuted
}
