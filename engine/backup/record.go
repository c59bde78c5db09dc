package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// What a finished run changes in the rows of backups.

// recordBackup returns the row of the backup that a run has made, with the older rows that this changes or deletes.
func (p *pass) recordBackup(s *subject, run *api.BackupRun) (put, lost []*api.Backup) {
	made := p.backupOf(s, run)
	lost = s.lostBackups(run)
	broken := p.refuteBroken(s, run, lost)
	isDamaged := len(lost) > 0 || len(broken) > 0 || len(made.Corrupt) > 0
	if isDamaged { // nothing expires, as retention would count backups that are of no use
		return append(broken, made), lost
	}
	return append(p.expire(s.trackOf(run), made), made), nil
}

// areTasksRestarting reports whether the tasks that a backup has stopped have yet to become ready. That lasts until the
// deadline of its operation at most.
func (p *pass) areTasksRestarting(run *api.BackupRun) bool {
	_, isMeasured := operation.Pause(p.v, run)
	return run.Operation != "" && !isMeasured
}

// downtime returns for how long a backup has kept its tasks from serving.
func (p *pass) downtime(run *api.BackupRun) *durationpb.Duration {
	// A row only has its newest operation, and another one may have begun during the upload.
	if run.Operation == "" || p.v.Volume(run.VolumeKey).Operation.GetId() != run.Operation {
		return run.Work.Paused // as the node has measured it
	}
	stopped, _ := operation.Pause(p.v, run)
	return durationpb.New(stopped)
}

// lostBackups returns the backups that a run has found missing from their repository. Their rows are deleted instead of
// expired: the backups may only be on a disk that is away, and expired ones would be pruned when it returns.
func (s *subject) lostBackups(run *api.BackupRun) []*api.Backup {
	remaining := run.Work.Remaining
	if len(remaining) == 0 {
		return nil // a node only lists the repository if it misses a backup
	}
	// Only this copy's backups are judged. Another copy may have added one to the repository since it was listed.
	return filter(s.backupsOfCopyAndTarget(run), func(b *api.Backup) bool {
		return b.ExpiredAt == nil && !slices.Contains(remaining, b.Id)
	})
}

// backupsOfCopyAndTarget returns the backups with the target and the copy of a run, including those that have expired.
func (s *subject) backupsOfCopyAndTarget(run *api.BackupRun) []*api.Backup {
	return filter(s.backups, func(b *api.Backup) bool { return b.Target == run.Target && b.Copy == run.Copy })
}

// dateBackup returns the time of the backup that a run has made.
func (p *pass) dateBackup(s *subject, run *api.BackupRun) time.Time {
	// Retention and lateness depend on this time, so a node with a wrong clock must not move it out of its run.
	taken := span.Later(run.CreatedAt.AsTime(), span.Earlier(run.Work.TakenAt.AsTime(), p.now))
	if len(s.backups) == 0 {
		return taken
	}
	// Backups are ordered by their times, so this one is dated after the subject's newest if they tie, or if the
	// leader's clock was set back. Otherwise it may be the older one, as when another copy's run has overtaken it.
	newest := takenAt(s.backups[0])
	isTie := newest.Sub(taken).Abs() < time.Microsecond // earlier ties may have added some nanoseconds to newest
	if isTie || newest.After(p.now) {
		return newest.Add(time.Nanosecond)
	}
	return taken
}

// backupOf returns the row for the backup that a run has made.
func (p *pass) backupOf(s *subject, run *api.BackupRun) *api.Backup {
	w := run.Work
	taken := p.dateBackup(s, run)
	return &api.Backup{
		Subject: s.id, Id: w.Snapshot, Target: run.Target, Copy: run.Copy, TakenAt: timestamppb.New(taken),
		NodeName: run.NodeName, Runtime: p.v.Volume(run.VolumeKey).GetRuntime(), Generation: run.Generation,
		Release: p.v.Stack(api.StackOfSubject(s.id)).GetRelease(), Index: w.Index, Spec: run.Spec, By: run.By,
		Size: w.Size, Files: w.Files, Added: w.Added, Took: w.Took, Paused: p.downtime(run), Root: w.Root,
		Allocated: w.Allocated, Corrupt: corruptAfter(run), Disposable: run.Disposable, Set: run.Set,
	}
}

// recordCheck returns the rows to store after a check: the run's backup with the result, or none if that backup is
// gone.
func (p *pass) recordCheck(run *api.BackupRun) []*api.Backup {
	b := proto.CloneOf(p.v.Backup(run.Subject, run.Backup.GetId()))
	if b == nil {
		return nil
	}
	b.Check = &api.BackupCheck{
		At: timestamppb.New(p.now), Ok: run.Work.Error == "", Took: run.Work.Took, NodeName: run.NodeName,
		Job: run.Spec.GetVerify(), Error: run.Work.Error, ErrorCode: run.Work.ErrorCode,
	}
	return []*api.Backup{b}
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
	for _, b := range s.backupsOfCopyAndTarget(run) {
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
