package simulate

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/internal/span"
)

// This file simulates how the target node of a move or an import fills its new copy. The leader advances the operation
// through its steps (api.VolumeOperation). For a move, the target has work in three of them: a check for free space,
// passes while the tasks run, and a last pass after they have stopped. For an import, it receives an archive.
//
// Each of these is one job. beginJob reads the source and computes the duration, and endJob stores the data when the
// clock gets there. The result reaches the leader in the agent's next report.

// Data is how large a volume is, and how fast it changes.
type Data struct {
	Size   uint64 // bytes; 0: 100 MiB
	Change uint64 // bytes per second that differ while a task writes to it
}

const (
	defaultSize = 100 << 20
	defaultLink = 100 << 20              // bytes per second
	scanTime    = 100 * time.Millisecond // what a pass takes if nothing differs
)

// job is what the target of an operation does for one row in one step or pass.
type job struct {
	work        *api.VolumeWork
	begun, ends time.Time
	content     []Write // what the source held when the pass began; later writes are missed
	ended       bool
}

// doJobs begins the jobs that the orders ask for, ends those that are due, and drops the others.
func (a *agent) doJobs(w *World) {
	k := &a.keeper
	previous := k.jobs
	k.jobs = nil
	for _, row := range k.orders.GetVolumes() {
		if !a.hasJobFor(row) {
			continue
		}
		j := previous[row.Key()]
		if !j.isFor(row.Operation) {
			if row.Operation.Work != nil {
				continue // the leader has the result already, as from before a restart of the agent
			}
			j = a.beginJob(w, row)
		}
		if !j.ended && !w.Now.Before(j.ends) {
			a.endJob(w, row, j)
		}
		set(&k.jobs, row.Key(), j)
	}
}

// hasJobFor reports whether the current step of a row's operation is work for this agent's keeper.
func (a *agent) hasJobFor(row *api.Volume) bool {
	op := row.Operation
	if !row.Busy() || op.Target != a.node {
		return false
	}
	if op.Run != "" {
		return false // a backup run does the work; see worker
	}
	return volumeop.Steps[op.Step].HasWork
}

// isFor reports whether a job, which may be nil, belongs to the current step or pass of an operation. The leader raises
// Seq for each of them.
func (j *job) isFor(op *api.VolumeOperation) bool {
	return j != nil && j.work.Operation == op.Id && j.work.Seq == op.Seq
}

// beginJob reads the source, and works out how long the job takes. A check or a failure takes no time.
func (a *agent) beginJob(w *World, row *api.Volume) *job {
	op, data := row.Operation, w.Data[row.Id]
	work := &api.VolumeWork{
		Key: row.Key(), Operation: op.Id, Seq: op.Seq, Size: cmp.Or(data.Size, defaultSize), Files: 1,
	}
	j := &job{work: work, begun: w.Now, ends: w.Now}
	d := w.disk(a.host)
	into := d.copies[locateRow(row, op.Generation)]
	if into.hasForeignData(op.Id) {
		work.Error = fmt.Sprintf("%s is not empty", into.Name)
		return j
	}
	if into == nil {
		into = w.createFor(a.host, row, op.Generation)
	}
	// This lets later passes overwrite the copy, and lets keeper.go clean up if the operation fails.
	into.filledBy = op.Id

	var from *Copy                 // nil for an import
	if volumeop.Of(op).Transfers { // a move
		from, work.Error = w.source(row)
		if from == nil {
			return j
		}
		j.content = from.Writes
	}
	if op.Step == api.VolumeCheck {
		work.Free = d.free
		return j
	}

	work.Sent = work.Size
	if from != nil {
		w.agents[op.Source].writeAll(w) // a pass misses what is written while it runs
		if !into.copiedAt.IsZero() {    // a later pass only sends what has changed since the one before
			writtenFor := max(0, from.writtenAt.Sub(into.copiedAt))
			work.Sent = min(work.Size, uint64(float64(data.Change)*writtenFor.Seconds()))
		}
	}
	work.Read = work.Sent
	j.ends = w.Now.Add(scanTime + w.transferTime(work.Sent))
	return j
}

// transferTime returns how long it takes to send bytes over the world's link.
func (w *World) transferTime(bytes uint64) time.Duration {
	seconds := float64(bytes) / float64(cmp.Or(w.Link, defaultLink))
	return time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
}

// source returns the copy that a row's move reads, or why it can't.
func (w *World) source(row *api.Volume) (from *Copy, failure string) {
	a := w.agents[row.Operation.Source]
	if a == nil || a.down {
		return nil, fmt.Sprintf("cannot reach node %q", row.NodeName)
	}
	a.seedDisk(w) // in the copy of a cluster, the disk may not have been made up yet
	from = w.disk(a.host).copies[locateRow(row, row.Generation)]
	isForeign := from != nil && from.Unowned && !row.Adopted // it has the right name, but isn't the cluster's
	if from == nil || isGone(row, from) || isForeign {
		return nil, fmt.Sprintf("node %q doesn't have the volume", row.NodeName)
	}
	return from, ""
}

// endJob stores what a job has read in the new copy, unless something has gone wrong in the meantime.
func (a *agent) endJob(w *World, row *api.Volume, j *job) {
	op, work := row.Operation, j.work
	d := w.disk(a.host)
	j.ended = true
	a.keeper.isReportDue = true
	work.Took = durationpb.New(j.ends.Sub(j.begun))
	if work.Error != "" || op.Step == api.VolumeCheck {
		return
	}
	if volumeop.Of(op).Transfers {
		if _, failure := w.source(row); failure != "" { // the source must have lasted until now
			work.Error = failure
			return
		}
	}
	into := d.copies[locateRow(row, op.Generation)]
	if into == nil || into.filledBy != op.Id {
		work.Error = "the new copy has disappeared"
		return
	}
	if work.Size > d.free {
		work.Error = "no space left on device"
		return
	}
	w.announceErasing(into) // to World.Witness
	into.Writes = j.content
	if op.Step == api.VolumeReceive {
		// One write stands for the content of the archive.
		w.write(into, "import")
	}
	into.copiedAt = j.begun // the next pass sends what was written since
	work.Mark = into.mark   // the row recognizes the copy by it
}

// nextJob returns when a job of the agent ends next, or zero.
func (a *agent) nextJob() (at time.Time) {
	for _, j := range a.keeper.jobs {
		if !j.ended {
			at = span.Earlier(at, j.ends)
		}
	}
	return at
}
