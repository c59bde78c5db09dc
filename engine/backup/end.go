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

const (
	// nodePatience is how long a node may be down without failing its runs, so that they survive an agent's restart.
	nodePatience = time.Minute
	// keptRuns is how many ended runs of each kind, target and copy stay.
	keptRuns = 3
	// keepOrphanedRuns is how long runs stay whose subject has neither data nor backups.
	keepOrphanedRuns = 24 * time.Hour
)

// EndRuns is the part of Next that ends runs, for simulations in which no schedule is to start any.
func EndRuns(v state.View, now time.Time) (commands []*api.Command, wake time.Time) {
	p, last := &pass{v: v, now: now}, ""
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
		switch why := p.failure(run); {
		case why != nil:
			c := &api.ChangeBackups{PutRuns: []*api.BackupRun{ended(run, api.OutcomeFailed, why, p.now)}}
			if run.Kind == api.RunVerify && run.Work.GetRefuted() {
				c.Put = p.checked(run)
			}
			p.propose(c)
		case isDone(run):
			p.succeed(s, run)
		case run.Kind == api.RunForget && slices.ContainsFunc(s.open, func(r *api.BackupRun) bool {
			return r.Kind == api.RunRestore && r.Target == run.Target
		}):
			yields := ended(run, api.OutcomeCancelled, phrase.YieldsToRestore, p.now)
			p.propose(&api.ChangeBackups{PutRuns: []*api.BackupRun{yields}})
		}
	}
}

// isDone reports whether the work of a run's last step was reported.
func isDone(run *api.BackupRun) bool {
	return run.Worked() && (run.Step == api.BackupRunning || run.Step == api.BackupUpload ||
		run.Step == api.BackupLastPass && run.Kind == api.RunSnapshot)
}

// failure returns why an open run has failed, or nil. Package operation ends those whose operation has ended.
func (p *pass) failure(run *api.BackupRun) *api.Phrase {
	row := p.v.Volume(run.VolumeKey)
	switch {
	case run.Work.GetError() != "":
		return phrase.Quote(run.Work.Error)
	case (run.Kind == api.RunBackup || run.Kind == api.RunSnapshot) && run.NodeId != "" && !isSameData(row, run):
		return phrase.RowChanged(run.Subject)
	case isDone(run) && run.Kind == api.RunBackup && run.Work.Snapshot == "":
		return phrase.NoSnapshotID
	case isDone(run):
		return nil
	case run.Deadline != nil && p.reached(run.Deadline.AsTime()):
		return phrase.RunTimedOut(run.Deadline.AsTime().Sub(run.CreatedAt.AsTime()).Round(time.Minute))
	case run.NodeId == "":
		return nil
	}
	switch n := p.v.Node(run.NodeId); {
	case n == nil:
		return phrase.HolderRemoved(run.NodeName)
	case n.Status != api.NodeUp && p.reached(n.StatusSince.AsTime().Add(nodePatience)):
		return phrase.NodeDown(n.Name)
	}
	return nil
}

// isSameData reports whether a row is still the one that a run began to read.
func isSameData(row *api.Volume, run *api.BackupRun) bool {
	return row != nil && !row.InTrash() && !row.Missing && !row.Outdated && row.NodeId == run.NodeId &&
		row.Generation == run.Generation
}

func ended(run *api.BackupRun, outcome string, why *api.Phrase, now time.Time) *api.BackupRun {
	run = proto.CloneOf(run)
	run.Outcome, run.ReasonPhrase, run.EndedAt = outcome, why, timestamppb.New(now)
	return run
}

// succeed ends a run together with what it means for the backups.
func (p *pass) succeed(s *subject, run *api.BackupRun) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{ended(run, api.OutcomeSucceeded, nil, p.now)}}
	switch run.Kind {
	case api.RunBackup:
		paused, known := operation.Pause(p.v, run)
		if run.Operation != "" && !known { // the tasks are still starting, for which their operation has a deadline
			return
		}
		if p.v.Backup(s.id, run.Work.Snapshot) == nil {
			b := p.backupOf(s, run)
			if run.Operation != "" && p.v.Volume(run.VolumeKey).Operation.GetId() == run.Operation {
				b.Paused = durationpb.New(paused)
			}
			c.Delete = lost(s, run)
			c.Put = p.broken(s, run, c.Delete)
			if len(c.Delete)+len(c.Put)+len(b.Corrupt) == 0 { // else retention would count backups that are of no use
				c.Put = p.expire(s.track(run.Copy, run.Target), b)
			}
			c.Put = append(c.Put, b)
		}
	case api.RunVerify:
		c.Put = p.checked(run)
	case api.RunForget:
		c.Delete = filter(s.backups, func(b *api.Backup) bool { return slices.Contains(run.Forget, b.Id) })
		if run.DeletesRepository {
			c.DeleteRuns = s.disposableRuns(run.Target)
		}
	default: // the operation or the rollout that waits for it reads its work
	}
	p.propose(c)
}

// lost returns the backups that a run has found missing from their repository. It leaves out those of other copies,
// which may be newer than its list. They must not expire: they may only be out of sight, and would be pruned later.
func lost(s *subject, run *api.BackupRun) (all []*api.Backup) {
	for _, b := range s.backups {
		if left := run.Work.Remaining; len(left) > 0 && !slices.Contains(left, b.Id) &&
			b.ExpiredAt == nil && b.Target == run.Target && b.Copy == run.Copy {
			all = append(all, b)
		}
	}
	return all
}

// backupOf returns the row for the backup that a run has made.
func (p *pass) backupOf(s *subject, run *api.BackupRun) *api.Backup {
	w := run.Work
	// Retention and lateness depend on this time, so a node with a wrong clock must not move it out of its run.
	taken := span.Later(run.CreatedAt.AsTime(), span.Earlier(w.TakenAt.AsTime(), p.now))
	if len(s.backups) > 0 { // there must be an order, also after the clock was set back
		if last := s.backups[0].TakenAt.AsTime(); last.Sub(taken).Abs() < time.Microsecond || last.After(p.now) {
			taken = last.Add(time.Nanosecond)
		}
	}
	return &api.Backup{
		Subject: s.id, Id: w.Snapshot, Target: run.Target, Copy: run.Copy, TakenAt: timestamppb.New(taken),
		NodeName: run.NodeName, Runtime: p.v.Volume(run.VolumeKey).GetRuntime(), Generation: run.Generation,
		Release: p.v.Stack(api.StackOfSubject(s.id)).GetRelease(), Index: w.Index, Spec: run.Spec, By: run.By,
		Size: w.Size, Files: w.Files, Added: w.Added, Took: w.Took, Paused: w.Paused, Root: w.Root,
		Allocated: w.Allocated, Corrupt: corruptAfter(run), Disposable: run.Disposable, Set: run.Set,
	}
}

// checked returns the backup that a run has checked, with the result, unless it is gone.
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

// trim deletes the ended runs of a subject that nobody needs any more.
func (p *pass) trim(s *subject) {
	isOrphan := len(s.tracks)+len(s.backups) == 0 && len(p.v.Copies(s.id)) == 0 &&
		!slices.ContainsFunc(s.ended, (*api.BackupRun).GetDisposable)
	seen := map[[3]string]int{}
	old := filter(s.ended, func(run *api.BackupRun) bool {
		key := [3]string{run.Kind, run.Target, run.Copy}
		seen[key]++
		t := s.track(run.Copy, run.Target)
		return !isNamed(p.v, run) && (t == nil || t.lastRead() != run) &&
			(seen[key] > keptRuns || isOrphan && p.reached(run.EndedAt.AsTime().Add(keepOrphanedRuns)))
	})
	if len(old) > 0 {
		p.propose(&api.ChangeBackups{DeleteRuns: old})
	}
}

// isNamed reports whether an operation in progress or a snapshot refers to a run.
func isNamed(v state.View, run *api.BackupRun) bool {
	row := v.Volume(run.VolumeKey)
	return row.Busy() && row.Operation.Run == run.Id ||
		v.Volume(run.IntoKey).GetTrash().GetSnapshot().GetRun() == run.Id
}
