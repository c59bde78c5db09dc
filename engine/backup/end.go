package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
	"orch/internal/span"
)

// How runs end. A node only reports the result of a step, which is stored in run.Work; run.Worked says that the result
// of the current step is there. The code here gives the run its outcome, and changes the rows of backups in the same
// entry.
//
// Most runs have the single step BackupRunning. A backup that stops its tasks has the steps copy, stop, last_pass and
// upload. Package operation stops and starts those tasks, and run.Operation is the id of that operation.

// nodeDownTimeout is how long a node may be down without failing its runs, so that they survive an agent's restart.
const nodeDownTimeout = time.Minute

// EndRuns is the part of Next that ends runs, for simulations in which no schedule is to start any.
func EndRuns(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	p := &pass{v: v, now: now}
	last := "" // the runs are sorted by subject
	for _, run := range v.OpenBackupRuns() {
		if run.Subject != last {
			p.endRuns(load(v, run.Subject))
		}
		last = run.Subject
	}
	return p.commands, p.wake
}

// endRuns ends the runs of a subject that are done or can't go on.
func (p *pass) endRuns(s *subject) {
	for _, run := range s.open {
		if why := p.failure(run); why != nil {
			p.fail(run, why)
		} else if isDone(run) {
			p.succeed(s, run)
		} else if run.Kind == api.RunForget && s.isRestoringFrom(run.Target) {
			// A removal locks its repository exclusively, so it would hold up the restore.
			p.putRun(ended(run, api.OutcomeCancelled, phrase.YieldsToRestore, p.now))
		}
	}
}

func (s *subject) isRestoringFrom(target string) bool {
	return slices.ContainsFunc(s.open, func(run *api.BackupRun) bool {
		return run.Kind == api.RunRestore && run.Target == target
	})
}

// isDone reports whether the work of a run's last step was reported.
func isDone(run *api.BackupRun) bool {
	if !run.Worked() {
		return false
	}
	if run.Step == api.BackupLastPass {
		return run.Kind == api.RunSnapshot // a volume snapshot stays on its node, so it has no upload
	}
	return run.Step == api.BackupRunning || run.Step == api.BackupUpload
}

// failure returns why an open run has failed. Otherwise it returns nil, and has the pass repeated when the run would
// time out. Package operation ends the runs whose operation has ended.
func (p *pass) failure(run *api.BackupRun) *api.Phrase {
	if run.Work.GetError() != "" {
		return phrase.Quote(run.Work.Error)
	}
	isOnNode := run.NodeId != "" // otherwise it is queued, or the leader does the work
	readsVolume := run.Kind == api.RunBackup || run.Kind == api.RunSnapshot
	// This comes before isDone: even a finished copy doesn't count if its volume was moved, replaced or lost.
	if isOnNode && readsVolume && !isSameData(p.v.Volume(run.VolumeKey), run) {
		return phrase.RowChanged(run.Subject)
	}
	if isDone(run) {
		if run.Kind == api.RunBackup && run.Work.Snapshot == "" {
			return phrase.NoSnapshotID
		}
		return nil // neither its deadline nor its node matters any more
	}
	if run.Deadline != nil && p.reachedOrWake(run.Deadline.AsTime()) {
		return phrase.RunTimedOut(run.Deadline.AsTime().Sub(run.CreatedAt.AsTime()).Round(time.Minute))
	}
	if !isOnNode {
		return nil
	}
	node := p.v.Node(run.NodeId)
	if node == nil {
		return phrase.HolderRemoved(run.NodeName)
	}
	if node.Status != api.NodeUp && p.reachedOrWake(node.StatusSince.AsTime().Add(nodeDownTimeout)) {
		return phrase.NodeDown(node.Name)
	}
	return nil
}

// isSameData reports whether a row is still the one that a run began to read.
func isSameData(row *api.Volume, run *api.BackupRun) bool {
	if row == nil || row.InTrash() {
		return false
	}
	if row.Missing || row.Outdated {
		return false
	}
	return row.NodeId == run.NodeId && row.Generation == run.Generation
}

// ended returns a copy of a run with its outcome.
func ended(run *api.BackupRun, outcome string, why *api.Phrase, now time.Time) *api.BackupRun {
	run = proto.CloneOf(run)
	run.Outcome = outcome
	run.ReasonPhrase = why
	run.EndedAt = timestamppb.New(now)
	return run
}

// fail ends a run as failed. A verification only refutes its backup if that is at fault, and not the target or node.
func (p *pass) fail(run *api.BackupRun, why *api.Phrase) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{ended(run, api.OutcomeFailed, why, p.now)}}
	if run.Kind == api.RunVerify && run.Work.GetRefuted() {
		c.Put = p.checked(run)
	}
	p.propose(c)
}

// succeed ends a run together with what it means for the backups.
func (p *pass) succeed(s *subject, run *api.BackupRun) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{ended(run, api.OutcomeSucceeded, nil, p.now)}}
	switch run.Kind {
	case api.RunBackup:
		// known is only false while this run's own operation is in progress and has yet to measure the downtime.
		paused, known := operation.Pause(p.v, run)
		hasStoppedTasks := run.Operation != ""
		if hasStoppedTasks && !known {
			// The backup's row records the downtime, but the tasks are still starting. The run stays open until they
			// are ready or the operation ends, at the latest by its deadline.
			return
		}
		// Work.Snapshot is restic's id of the backup. Apply would refuse a second new row with the same id.
		if p.v.Backup(s.id, run.Work.Snapshot) == nil {
			b := p.backupOf(s, run)
			// A row only has its newest operation. If another one has begun during the upload, paused isn't this run's.
			if hasStoppedTasks && p.v.Volume(run.VolumeKey).Operation.GetId() == run.Operation {
				b.Paused = durationpb.New(paused)
			}
			p.addBackup(c, s, run, b)
		}
	case api.RunVerify:
		c.Put = p.checked(run)
	case api.RunForget:
		c.Delete = filter(s.backups, func(b *api.Backup) bool { return slices.Contains(run.Forget, b.Id) })
		if run.DeletesRepository {
			c.DeleteRuns = s.disposableRuns(run.Target) // they were only kept to remember the repository
		}
	default: // a restore or a volume snapshot: the loop that waits for the run reads its result
	}
	p.propose(c)
}

// addBackup adds the backup that a run has made to a change, with what that means for the older ones.
func (p *pass) addBackup(c *api.ChangeBackups, s *subject, run *api.BackupRun, made *api.Backup) {
	lost := s.lostBackups(run)
	broken := p.refuteBroken(s, run, lost)
	c.Delete = lost
	// In a damaged repository, retention would count backups that are of no use.
	isIntact := len(lost) == 0 && len(broken) == 0 && len(made.Corrupt) == 0
	if isIntact {
		c.Put = p.expire(s.track(run.Copy, run.Target), made)
	} else {
		c.Put = broken
	}
	c.Put = append(c.Put, made)
}

// lostBackups returns the backups that a run has found missing from their repository. Their rows are deleted instead of
// expired: the backups may only be on a disk that is away, and expired ones would be pruned when it returns.
func (s *subject) lostBackups(run *api.BackupRun) []*api.Backup {
	remaining := run.Work.Remaining
	if len(remaining) == 0 {
		return nil // a node only lists the repository if it misses a backup
	}
	// Only this copy's backups are judged. Another copy may have added one to the repository since it was listed.
	return filter(s.backupsLike(run), func(b *api.Backup) bool {
		return b.ExpiredAt == nil && !slices.Contains(remaining, b.Id)
	})
}

// backupsLike returns the backups with the target and the copy of a run, including those that have expired.
func (s *subject) backupsLike(run *api.BackupRun) []*api.Backup {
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
		Size: w.Size, Files: w.Files, Added: w.Added, Took: w.Took, Paused: w.Paused, Root: w.Root,
		Allocated: w.Allocated, Corrupt: corruptAfter(run), Disposable: run.Disposable, Set: run.Set,
	}
}

// checked returns the rows to store after a check: the run's backup with the result, or none if that backup is gone.
func (p *pass) checked(run *api.BackupRun) []*api.Backup {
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
