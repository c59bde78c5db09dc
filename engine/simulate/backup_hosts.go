package simulate

import (
	"errors"
	"fmt"

	"orch/engine/api"
)

// This file has what the steps of backup runs read and write. backup_work.go decides when they do.

var errBackupDamaged = errors.New("the backup is damaged")

// leaderHost is the backupHost for the cluster's own state.
type leaderHost struct{}

func (leaderHost) readInput(w *World, _ *api.BackupRun, p *runProgress) error {
	p.result.Index = w.State.View().Index()
	return nil
}

func (leaderHost) storeOutput(w *World, run *api.BackupRun, p *runProgress) error {
	return w.finishOnTarget(run, p)
}

// readInput implements backupHost for the volumes of a node.
func (a *agent) readInput(w *World, run *api.BackupRun, p *runProgress) error {
	if run.Step == api.BackupUpload { // it uploads what the last pass has read, and run.Work is that pass's result
		p.result.TakenAt = run.Work.GetTakenAt()
		if p.previousStep != api.BackupLastPass { // a restart has dropped its progress, and p.content with it
			return errors.New("the agent was restarted after the last pass")
		}
		return nil
	}
	if run.Kind != api.RunBackup && run.Kind != api.RunSnapshot {
		return nil // checks, restores and removals read no volume
	}
	d := a.seededDisk(w)
	row := w.State.View().Volume(run.VolumeKey)
	var from *Copy
	if row != nil {
		from = d.copies[locateRow(row, run.Generation)]
	}
	if from == nil || isGone(row, from) {
		return fmt.Errorf("node %q doesn't have the volume", a.host)
	}
	w.flush(from)
	p.content = from.Writes
	a.writeAll(w) // a pass misses what is written while it runs
	return nil
}

// storeOutput implements backupHost for the volumes of a node.
func (a *agent) storeOutput(w *World, run *api.BackupRun, p *runProgress) error {
	v := w.State.View()
	switch run.Kind {
	case api.RunSnapshot:
		into := v.Volume(run.IntoKey)
		return a.fill(w, into, into.GetGeneration(), run.Id, p.content, p.result)
	case api.RunRestore:
		return a.restore(w, run, p.result)
	default:
		return w.finishOnTarget(run, p)
	}
}

// restore fills a volume with a backup, or with what a replay makes of it.
func (a *agent) restore(w *World, run *api.BackupRun, result *api.BackupWork) (err error) {
	id := run.Backup.GetId()
	if !w.isBackupIntact(id) {
		return errBackupDamaged
	}
	content := w.targets.snapshots[id]
	if run.Replay != nil && w.origin != nil { // the copy of a cluster assumes that the real history is good
		result.Replayed = &api.HistorySpan{Id: run.Replay.Span, To: run.Replay.Promised}
	} else if run.Replay != nil {
		content, result.Replayed, err = w.replayHistory(content, run.Replay)
		if err != nil {
			return err
		}
	}
	return a.fill(w, w.State.View().Volume(run.VolumeKey), run.Generation, run.Operation, content, result)
}

// finishOnTarget ends a step that writes to no volume.
func (w *World) finishOnTarget(run *api.BackupRun, p *runProgress) error {
	switch run.Kind {
	case api.RunRestore, api.RunSnapshot:
		panic("simulate: only a node can fill a volume")
	case api.RunBackup:
		if usesTarget(run) { // the last pass only copies on the node; the upload stores the result
			p.result.Snapshot = w.targets.store(p.content)
		}
	case api.RunForget:
		for _, id := range run.Forget {
			delete(w.targets.snapshots, id)
		}
	case api.RunVerify:
		if !w.isBackupIntact(run.Backup.GetId()) {
			p.result.Refuted = true
			return errBackupDamaged
		}
	}
	return nil
}

// fill gives a generation of a row's volume its content. by is the id of the run or the operation that does it, which
// may overwrite its own earlier attempt. fill takes the size from result, and adds the copy's mark to it.
func (a *agent) fill(
	w *World, row *api.Volume, generation uint64, by string, content []Write, result *api.BackupWork,
) error {
	if row == nil {
		return errors.New("the volume has no row")
	}
	d := w.disk(a.host)
	into := d.copies[locateRow(row, generation)]
	if into.hasForeignData(by) {
		return fmt.Errorf("%s is not empty", into.Name)
	}
	if result.Size > d.free {
		return errDiskFull
	}
	if into == nil {
		into = w.createFor(a.host, row, generation)
	}
	w.announceErasing(into)
	into.uncommittedOp = by
	into.Writes = content
	result.Mark = into.mark // the row recognizes the copy by it
	w.markDiskChanged(a.host)
	return nil
}
