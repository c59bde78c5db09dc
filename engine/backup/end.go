package backup

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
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
			p.endRuns(loadSubject(v, run.Subject))
		}
		last = run.Subject
	}
	return p.commands, p.wake
}

// endRuns ends the runs of a subject that are done or can't go on.
func (p *pass) endRuns(s *subject) {
	for _, run := range s.openRuns {
		if why := p.failureOrWake(run); why != nil {
			p.fail(run, why)
		} else if isDone(run) {
			p.succeed(s, run)
		} else if run.Kind == api.RunForget && s.isRestoringFrom(run.Target) {
			// A removal locks its repository exclusively, so it would hold up the restore.
			p.putRun(withOutcome(run, api.OutcomeCancelled, phrase.YieldsToRestore, p.now))
		}
	}
}

func (s *subject) isRestoringFrom(target string) bool {
	return slices.ContainsFunc(s.openRuns, func(run *api.BackupRun) bool {
		return run.Kind == api.RunRestore && run.Target == target
	})
}

// failureOrWake returns why an open run has failed. Otherwise it returns nil, and has the pass repeated when the run
// would time out. Package operation ends the runs whose operation has ended.
func (p *pass) failureOrWake(run *api.BackupRun) *api.Phrase {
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

// fail ends a run as failed. A verification only refutes its backup if that is at fault, and not the target or node.
func (p *pass) fail(run *api.BackupRun, why *api.Phrase) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{withOutcome(run, api.OutcomeFailed, why, p.now)}}
	if run.Kind == api.RunVerify && run.Work.GetRefuted() {
		c.Put = p.recordCheck(run)
	}
	p.propose(c)
}

// succeed ends a run together with what it means for the backups.
func (p *pass) succeed(s *subject, run *api.BackupRun) {
	c := &api.ChangeBackups{PutRuns: []*api.BackupRun{withOutcome(run, api.OutcomeSucceeded, nil, p.now)}}
	switch run.Kind {
	case api.RunBackup:
		if p.areTasksRestarting(run) {
			return // the backup's row records their downtime, which isn't known yet
		}
		isRecorded := p.v.Backup(s.id, run.Work.Snapshot) != nil // Apply would refuse a second row with that id
		if !isRecorded {
			c.Put, c.Delete = p.recordBackup(s, run)
		}
	case api.RunVerify:
		c.Put = p.recordCheck(run)
	case api.RunForget:
		c.Delete = filter(s.backups, func(b *api.Backup) bool { return slices.Contains(run.Forget, b.Id) })
		if run.DeletesRepository {
			c.DeleteRuns = s.disposableRuns(run.Target) // they were only kept to remember the repository
		}
	default: // a restore or a volume snapshot: the loop that waits for the run reads its result
	}
	p.propose(c)
}
