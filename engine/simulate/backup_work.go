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

// worker does the runs of a node, as agent/backup does, or those of the leader.
type worker struct {
	chores map[string]*chore // by id of a run
}

// chore is the work on a run.
type chore struct {
	step        string
	begun, ends time.Time // of the step; ends is zero if it hangs
	work        *api.BackupWork
	content     []Write // what the newest pass has read: that of its beginning, the least that it can have seen
}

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
	old := k.chores
	k.chores = nil
	for _, run := range runs {
		c := cmp.Or(old[run.Id], &chore{})
		if set(&k.chores, run.Id, c); run.Worked() || run.Step == api.BackupStop {
			continue
		}
		if c.step != run.Step || c.work == nil {
			c.begin(w, a, run)
		}
		if !c.ends.IsZero() && !w.Now.Before(c.ends) {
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

// usesTarget reports whether a run's step needs its target.
func usesTarget(run *api.BackupRun) bool {
	return run.Kind != api.RunSnapshot && run.Step != api.BackupStop && run.Step != api.BackupLastPass
}

// begin reads the volume if the step does that, and works out how long it takes.
func (c *chore) begin(w *World, a *agent, run *api.BackupRun) {
	size, hasPassed := cmp.Or(w.Data[run.Subject].Size, usualSize), c.step == api.BackupLastPass
	c.step, c.begun, c.ends = run.Step, w.Now, w.Now.Add(scanTime)
	c.work = &api.BackupWork{
		Subject: run.Subject, Run: run.Id, Step: run.Step, Size: size, Files: 1, TakenAt: timestamppb.New(w.Now),
	}
	if run.Step != api.BackupLastPass {
		seconds := float64(size) / float64(cmp.Or(w.Link, usualLink))
		c.ends = c.ends.Add(time.Duration(seconds * float64(time.Second)).Round(time.Millisecond))
	}
	switch {
	case usesTarget(run) && w.targets.faults[run.Target] == Hangs:
		c.ends = time.Time{}
	case usesTarget(run) && w.targets.faults[run.Target] == Stalls:
		c.ends, c.work.Error = w.Now.Add(stallTimeout), "the target doesn't answer"
	case a == nil:
		c.work.Index = w.State.View().Index()
	case run.Step == api.BackupUpload:
		if c.work.TakenAt = run.Work.GetTakenAt(); !hasPassed {
			c.work.Error = "the agent was restarted after the last pass"
		}
	case run.Kind == api.RunBackup || run.Kind == api.RunSnapshot:
		a.assume(w)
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
}

// end carries out a step, and returns its result.
func (c *chore) end(w *World, a *agent, run *api.BackupRun) *api.BackupWork {
	work, t := c.work, &w.targets
	c.work, work.Took = nil, durationpb.New(c.ends.Sub(c.begun))
	if fault := t.faults[run.Target]; usesTarget(run) {
		work.Error = cmp.Or(work.Error, fault)
		work.Unreadable = work.Error != "" && (run.Kind == api.RunVerify || run.Kind == api.RunRestore)
	}
	if work.Error != "" || run.Step == api.BackupCopy {
		return work
	}
	switch v := w.State.View(); run.Kind {
	case api.RunBackup:
		if usesTarget(run) {
			t.made++
			work.Snapshot = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, t.made)))
			set(&t.snapshots, work.Snapshot, c.content)
		}
	case api.RunSnapshot:
		into := v.Volume(run.IntoKey)
		a.fill(w, into, into.GetGeneration(), run.Id, c.content, work)
	case api.RunForget:
		for _, id := range run.Forget {
			delete(t.snapshots, id)
		}
	case api.RunVerify, api.RunRestore:
		content, ok := t.snapshots[run.Backup.GetId()]
		if !ok && w.origin == nil || t.damaged[run.Backup.GetId()] {
			work.Error, work.Refuted = "the backup is damaged", run.Kind == api.RunVerify
		} else if run.Kind == api.RunRestore {
			a.fill(w, v.Volume(run.VolumeKey), run.Generation, run.Operation, content, work)
		}
	}
	return work
}

// fill gives a generation of a row's volume its content, for a run or an operation by its id.
func (a *agent) fill(w *World, row *api.Volume, generation uint64, by string, content []Write, work *api.BackupWork) {
	if row == nil {
		work.Error = "the volume has no row"
		return
	}
	d := w.disk(a.host)
	switch into := d.copies[locateRow(row, generation)]; {
	case into != nil && len(into.Writes) > 0 && into.filledBy != by:
		work.Error = into.Name + " is not empty"
	case work.Size > d.free:
		work.Error = "no space left on device"
	default:
		if into == nil {
			into = w.createFor(a.host, row, generation)
		}
		w.erasing(into)
		into.filledBy, into.Writes, work.Mark = by, content, into.mark
		w.touch(a.host)
	}
}
