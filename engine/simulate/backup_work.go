package simulate

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/backup"
	"orch/internal/span"
)

// A run (api.BackupRun) is one backup, check, restore, volume snapshot or removal of old backups. The leader sets its
// Step, the worker reports the result as its Work, and the leader then sets the next step or ends the run. A backup
// that stops its tasks has four steps: copy while they run, stop, last pass, and upload once they may run again.
//
// A volume snapshot has the same steps without the upload. All other runs have the single step "run".
//
// Each step is simulated in two halves. chore.begin reads the data and computes the duration, and chore.end applies the
// effect when the clock gets there.

// worker does the runs of a node, as agent/backup does, or those of the leader.
type worker struct {
	chores map[string]*chore // by id of a run
}

// chore is the work on a run.
type chore struct {
	step        string
	begun, ends time.Time       // of the step; ends is zero if it hangs
	work        *api.BackupWork // the result of the step in progress; nil once it was reported
	content     []Write         // what the volume held when the newest pass began; later writes are missed
}

func (c *chore) isWorkingOn(step string) bool { return c.step == step && c.work != nil }

func (c *chore) isDue(now time.Time) bool { return !c.ends.IsZero() && !now.Before(c.ends) }

// doRuns works on the node's runs, and reports the steps that have ended.
func (a *agent) doRuns(w *World) (worked bool, err error) {
	for _, c := range a.worker.do(w, a, w.State.View().BackupRunsAt(a.node)) {
		if err := w.commit(c); err != nil {
			return true, err
		}
		worked = true
	}
	return worked, nil
}

// do begins the steps that runs ask for, and returns the commands that store the work of those that are due. a is nil
// for the leader.
func (k *worker) do(w *World, a *agent, runs []*api.BackupRun) (commands []*api.Command) {
	// The map is rebuilt, which drops the chores of runs that have ended.
	old := k.chores
	k.chores = nil
	for _, run := range runs {
		c := cmp.Or(old[run.Id], &chore{})
		set(&k.chores, run.Id, c)
		if run.Worked() {
			continue // the row has the result of its step, and the leader has yet to set the next one
		}
		if run.Step == api.BackupStop {
			continue // the leader stops the tasks
		}
		if !c.isWorkingOn(run.Step) {
			c.begin(w, a, run)
		}
		if c.isDue(w.Now) {
			run = proto.CloneOf(run)
			run.Work = c.end(w, a, run)
			commands = append(commands, backup.Command(&api.ChangeBackups{PutRuns: []*api.BackupRun{run}}))
		}
	}
	return commands
}

// next returns when a step ends next, or zero.
func (k *worker) next() (at time.Time) {
	for _, c := range k.chores {
		if c.work != nil {
			at = span.Earlier(at, c.ends)
		}
	}
	return at
}

// usesTarget reports whether a run's step needs its target. The copy step of a backup stores nothing there, but the
// real agent contacts the target in that step, so a broken one fails the run before any task stops.
func usesTarget(run *api.BackupRun) bool {
	return run.Kind != api.RunSnapshot && run.Step != api.BackupStop && run.Step != api.BackupLastPass
}

// begin reads the volume if the step does that, and works out how long it takes.
func (c *chore) begin(w *World, a *agent, run *api.BackupRun) {
	size := cmp.Or(w.Data[run.Subject].Size, defaultSize)
	previousStep := c.step
	c.step = run.Step
	c.work = &api.BackupWork{
		Subject: run.Subject, Run: run.Id, Step: run.Step, Size: size, Files: 1, TakenAt: timestamppb.New(w.Now),
	}
	c.begun = w.Now
	c.ends = w.Now.Add(scanTime)
	if run.Step != api.BackupLastPass { // the last pass finds next to nothing to copy
		c.ends = c.ends.Add(w.transferTime(size))
	}

	// A target that hangs or stalls changes the duration, and nothing is read. Any other fault is a message, with which
	// end fails the step. The remaining cases take the step's input. Checks, restores and removals have none until end.
	switch fault := w.targets.faultFor(run); {
	case fault == Hangs:
		c.ends = time.Time{}
	case fault == Stalls:
		c.ends = w.Now.Add(stallTimeout)
		c.work.Error = "the target doesn't answer"
	case a == nil: // the leader works on the cluster's state
		c.work.Index = w.State.View().Index()
	case run.Step == api.BackupUpload: // it uploads what the last pass has read
		c.work.TakenAt = run.Work.GetTakenAt()
		// A restart replaces the worker, so this chore lacks the content that the last pass has read.
		if previousStep != api.BackupLastPass {
			c.work.Error = "the agent was restarted after the last pass"
		}
	case run.Kind == api.RunBackup || run.Kind == api.RunSnapshot:
		c.readVolume(w, a, run)
	}
}

// faultFor returns the fault of a run's target, or "" if it has none or the step doesn't need it.
func (t *targets) faultFor(run *api.BackupRun) string {
	if !usesTarget(run) {
		return ""
	}
	return t.faults[run.Target]
}

// readVolume takes the current content of a run's volume, or fails the step.
func (c *chore) readVolume(w *World, a *agent, run *api.BackupRun) {
	a.seedDisk(w) // in the copy of a cluster, the disk may not have been made up yet
	row := w.State.View().Volume(run.VolumeKey)
	var from *Copy
	if row != nil {
		from = w.disk(a.host).copies[locateRow(row, run.Generation)]
	}
	if from == nil || isGone(row, from) {
		c.work.Error = fmt.Sprintf("node %q doesn't have the volume", a.host)
		return
	}
	c.content = from.Writes
	a.writeAll(w) // a pass misses what is written while it runs
}

// end carries out a step, and returns its result.
func (c *chore) end(w *World, a *agent, run *api.BackupRun) *api.BackupWork {
	work := c.work
	c.work = nil
	work.Took = durationpb.New(c.ends.Sub(c.begun))
	// The fault that the target has now becomes the error's text. That includes Hangs and Stalls if they were set after
	// the step began.
	if work.Error == "" {
		work.Error = w.targets.faultFor(run)
	}
	if work.Error != "" {
		readsBackup := run.Kind == api.RunVerify || run.Kind == api.RunRestore
		// Unreadable only says that reading has failed. Refuted, below, says that the backup itself is bad.
		work.Unreadable = usesTarget(run) && readsBackup
		return work
	}
	if run.Step == api.BackupCopy {
		return work // nothing is stored before the last pass
	}

	v := w.State.View()
	switch run.Kind {
	case api.RunBackup:
		if usesTarget(run) { // the last pass only copies on the node; the upload stores the result
			work.Snapshot = w.targets.store(c.content)
		}
	case api.RunSnapshot:
		into := v.Volume(run.IntoKey)
		a.fill(w, into, into.GetGeneration(), run.Id, c.content, work)
	case api.RunForget:
		for _, id := range run.Forget {
			delete(w.targets.snapshots, id)
		}
	case api.RunVerify, api.RunRestore:
		id := run.Backup.GetId()
		if !w.isBackupIntact(id) {
			work.Error = "the backup is damaged"
			work.Refuted = run.Kind == api.RunVerify
		} else if run.Kind == api.RunRestore {
			a.fill(w, v.Volume(run.VolumeKey), run.Generation, run.Operation, w.targets.snapshots[id], work)
		}
	}
	return work
}

// store adds a restic snapshot, and returns its id.
func (t *targets) store(content []Write) string {
	t.made++
	id := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, t.made)))
	set(&t.snapshots, id, content)
	return id
}

// isBackupIntact reports whether a restic snapshot can be read.
func (w *World) isBackupIntact(id string) bool {
	if w.targets.damaged[id] {
		return false
	}
	_, exists := w.targets.snapshots[id]
	return exists || w.origin != nil // the copy of a cluster assumes that the real backups are there
}

// fill gives a generation of a row's volume its content, and records the result in work. by is the id of the run or
// the operation that does it.
func (a *agent) fill(w *World, row *api.Volume, generation uint64, by string, content []Write, work *api.BackupWork) {
	if row == nil {
		work.Error = "the volume has no row"
		return
	}
	d := w.disk(a.host)
	into := d.copies[locateRow(row, generation)]
	if into.hasForeignData(by) {
		work.Error = into.Name + " is not empty"
		return
	}
	if work.Size > d.free {
		work.Error = "no space left on device"
		return
	}
	if into == nil {
		into = w.createFor(a.host, row, generation)
	}
	w.announceErasing(into) // to World.Witness, the tests' oracle, which checks that this content may be lost
	into.filledBy = by
	into.Writes = content
	work.Mark = into.mark // the row recognizes the copy by it
	w.markDiskChanged(a.host)
}
