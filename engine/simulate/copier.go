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

// Data is how large a volume is, and how fast it changes.
type Data struct {
	Size   uint64 // bytes; 0: 100 MiB
	Change uint64 // bytes per second that differ while a task writes to it
}

const (
	usualSize = 100 << 20
	usualLink = 100 << 20              // bytes per second
	scanTime  = 100 * time.Millisecond // what a pass takes if nothing differs
)

// job is what the target of an operation does for one row in one step or pass.
type job struct {
	work        *api.VolumeWork
	begun, ends time.Time
	content     []Write // what a pass has read: that of its beginning, the least that it can have seen
	ended       bool
}

// work begins the jobs that the orders ask for, ends those that are due, and drops the others.
func (a *agent) work(w *World) {
	k := &a.keeper
	old := k.jobs
	k.jobs = nil
	for _, row := range k.orders.GetVolumes() {
		op := row.Operation
		if !row.Busy() || op.Target != a.node || op.Run != "" || !volumeop.Steps[op.Step].HasWork {
			continue
		}
		j := old[row.Key()]
		if j == nil || j.work.Operation != op.Id || j.work.Seq != op.Seq {
			if op.Work != nil {
				continue
			}
			j = a.begin(w, row)
		}
		if !j.ended && !w.Now.Before(j.ends) {
			a.end(w, row, j)
		}
		set(&k.jobs, row.Key(), j)
	}
}

// begin reads the source, and works out how long the job takes.
func (a *agent) begin(w *World, row *api.Volume) *job {
	op, data := row.Operation, w.Data[row.Id]
	work := &api.VolumeWork{Key: row.Key(), Operation: op.Id, Seq: op.Seq, Size: cmp.Or(data.Size, usualSize), Files: 1}
	j := &job{work: work, begun: w.Now, ends: w.Now}
	d := w.disk(a.host)
	into := d.copies[locateRow(row, op.Generation)]
	if into != nil && len(into.Writes) > 0 && into.filledBy != op.Id {
		work.Error = fmt.Sprintf("%s is not empty", into.Name)
		return j
	}
	if into == nil {
		into = w.createFor(a.host, row, op.Generation)
	}
	into.filledBy = op.Id
	var from *Copy
	if volumeop.Of(op).Transfers {
		if from, work.Error = w.source(row); from == nil {
			return j
		}
		j.content = from.Writes
	}
	if op.Step == api.VolumeCheck {
		work.Free = d.free
		return j
	}
	if work.Sent = work.Size; from != nil {
		w.agents[op.Source].writeAll(w) // a pass misses what is written while it runs
		if !into.copiedAt.IsZero() {
			busy := max(0, from.writtenAt.Sub(into.copiedAt))
			work.Sent = min(work.Size, uint64(float64(data.Change)*busy.Seconds()))
		}
	}
	work.Read = work.Sent
	sending := float64(work.Sent) / float64(cmp.Or(w.Link, usualLink))
	j.ends = w.Now.Add(scanTime + time.Duration(sending*float64(time.Second)).Round(time.Millisecond))
	return j
}

// source returns the copy that a row's move reads, or why it can't.
func (w *World) source(row *api.Volume) (from *Copy, failure string) {
	a := w.agents[row.Operation.Source]
	if a == nil || a.down {
		return nil, fmt.Sprintf("cannot reach node %q", row.NodeName)
	}
	a.assume(w)
	from = w.disk(a.host).copies[locateRow(row, row.Generation)]
	if from == nil || isGone(row, from) || from.Unowned && !row.Adopted {
		return nil, fmt.Sprintf("node %q doesn't have the volume", row.NodeName)
	}
	return from, ""
}

// end stores what a job has read.
func (a *agent) end(w *World, row *api.Volume, j *job) {
	op, work, d := row.Operation, j.work, w.disk(a.host)
	j.ended, a.keeper.changed, work.Took = true, true, durationpb.New(j.ends.Sub(j.begun))
	if work.Error != "" || op.Step == api.VolumeCheck {
		return
	}
	if volumeop.Of(op).Transfers {
		if _, work.Error = w.source(row); work.Error != "" {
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
	w.erasing(into)
	if into.Writes = j.content; op.Step == api.VolumeReceive {
		w.write(into, "import")
	}
	into.copiedAt, work.Mark = j.begun, into.mark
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
