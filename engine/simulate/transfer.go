package simulate

import (
	"cmp"
	"errors"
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
// Each of these is one transfer. It reads the source when it begins, and stores the data once the clock has reached its
// end. The result gets to the leader in the agent's next report.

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

// transfer is what the target of an operation does for one row in one step or pass.
type transfer struct {
	result      *api.VolumeWork // reported once it has ended
	begun, ends time.Time
	content     []Write // what the source held when the pass began; later writes are missed
	hasEnded    bool
}

// advanceTransfers begins the transfers that the orders ask for, ends those that are due, and drops the others.
func (a *agent) advanceTransfers(w *World) {
	previous := a.volumes.transfers
	a.volumes.transfers = nil
	for _, row := range a.volumes.orders.GetVolumes() {
		if !a.needsTransfer(row) {
			continue
		}
		t := previous[row.Key()]
		if !t.isFor(row.Operation) {
			if row.Operation.Work != nil {
				continue // the leader has the result already, as from before a restart of the agent
			}
			t = a.beginTransfer(w, row)
		}
		if !t.hasEnded && !w.Now.Before(t.ends) {
			a.endTransfer(w, row, t)
		}
		putInMap(&a.volumes.transfers, row.Key(), t)
	}
}

// needsTransfer reports whether the current step of a row's operation is a transfer to this node.
func (a *agent) needsTransfer(row *api.Volume) bool {
	op := row.Operation
	if !row.Busy() || op.Target != a.nodeID {
		return false
	}
	if op.Run != "" {
		return false // a backup run does the work; see backupWorker
	}
	return volumeop.Steps[op.Step].HasWork
}

// isFor reports whether a transfer, which may be nil, belongs to the current step or pass of an operation. The leader
// raises Seq for each of them.
func (t *transfer) isFor(op *api.VolumeOperation) bool {
	return t != nil && t.result.Operation == op.Id && t.result.Seq == op.Seq
}

// beginTransfer returns the transfer for the current step of a row's operation. A check or a failure takes no time.
func (a *agent) beginTransfer(w *World, row *api.Volume) *transfer {
	op := row.Operation
	t := &transfer{begun: w.Now, ends: w.Now, result: &api.VolumeWork{
		Key: row.Key(), Operation: op.Id, Seq: op.Seq, Size: cmp.Or(w.Data[row.Id].Size, defaultSize), Files: 1,
	}}
	if err := a.readSource(w, row, t); err != nil {
		t.result.Error = err.Error()
	} else if op.Step == api.VolumeCheck {
		t.result.Free = w.disk(a.host).free
	} else {
		t.result.Read = t.result.Sent
		t.ends = w.Now.Add(scanTime + w.transferTime(t.result.Sent))
	}
	return t
}

// readSource gives a transfer its content and the number of bytes to send.
func (a *agent) readSource(w *World, row *api.Volume, t *transfer) error {
	op := row.Operation
	into, err := a.claimNewCopy(w, row)
	if err != nil {
		return err
	}
	if op.Step == api.VolumeReceive { // an import has no source node
		t.result.Sent = t.result.Size
		return nil
	}
	from, err := w.source(row)
	if err != nil {
		return err
	}
	if op.Step == api.VolumeCheck {
		return nil // it is enough that the source has the volume
	}
	w.flush(from)
	t.content = from.Writes
	w.agents[op.Source].writeAll(w) // a pass misses what is written while it runs
	t.result.Sent = t.result.Size
	if !into.copiedAt.IsZero() { // a later pass only sends what has changed since the one before
		writtenFor := max(0, from.writtenAt.Sub(into.copiedAt))
		t.result.Sent = min(t.result.Size, uint64(float64(w.Data[row.Id].Change)*writtenFor.Seconds()))
	}
	return nil
}

// claimNewCopy returns the copy that a row's operation fills, and creates it if need be.
func (a *agent) claimNewCopy(w *World, row *api.Volume) (*Copy, error) {
	op := row.Operation
	into := w.disk(a.host).copies[locateRow(row, op.Generation)]
	if into.hasForeignData(op.Id) {
		return nil, fmt.Errorf("%s is not empty", into.Name)
	}
	if into == nil {
		into = w.createFor(a.host, row, op.Generation)
	}
	into.uncommittedOp = op.Id // later passes may overwrite it, and purge cleans up if the operation fails
	return into, nil
}

// transferTime returns how long it takes to send bytes over the world's link.
func (w *World) transferTime(bytes uint64) time.Duration {
	seconds := float64(bytes) / float64(cmp.Or(w.Link, defaultLink))
	return time.Duration(seconds * float64(time.Second)).Round(time.Millisecond)
}

// source returns the copy that a row's move reads, or why it can't.
func (w *World) source(row *api.Volume) (*Copy, error) {
	a := w.agents[row.Operation.Source]
	if a == nil || a.isDisconnected {
		return nil, fmt.Errorf("cannot reach node %q", row.NodeName)
	}
	from := a.seededDisk(w).copies[locateRow(row, row.Generation)]
	isForeign := from != nil && from.Unowned && !row.Adopted // it has the right name, but isn't the cluster's
	if from == nil || isGone(row, from) || isForeign {
		return nil, fmt.Errorf("node %q doesn't have the volume", row.NodeName)
	}
	return from, nil
}

func (a *agent) endTransfer(w *World, row *api.Volume, t *transfer) {
	t.hasEnded = true
	t.result.Took = durationpb.New(t.ends.Sub(t.begun))
	a.volumes.isReportDue = true
	if t.result.Error != "" || row.Operation.Step == api.VolumeCheck {
		return
	}
	if err := a.storeTransfer(w, row, t); err != nil {
		t.result.Error = err.Error()
	}
}

// storeTransfer puts what a transfer has read into the new copy, unless something has gone wrong in the meantime.
func (a *agent) storeTransfer(w *World, row *api.Volume, t *transfer) error {
	op := row.Operation
	isImport := op.Step == api.VolumeReceive
	if !isImport {
		if _, err := w.source(row); err != nil { // the source must have lasted until now
			return err
		}
	}
	d := w.disk(a.host)
	into := d.copies[locateRow(row, op.Generation)]
	if into == nil || into.uncommittedOp != op.Id {
		return errors.New("the new copy has disappeared")
	}
	if t.result.Size > d.free {
		return errDiskFull
	}
	w.announceErasing(into)
	into.Writes = t.content
	if isImport {
		w.write(into, "import") // one write stands for the content of the archive
	}
	into.copiedAt = t.begun
	t.result.Mark = into.mark // the row recognizes the copy by it
	return nil
}

// nextTransferEnd returns when a transfer of the agent ends next, or zero.
func (a *agent) nextTransferEnd() (at time.Time) {
	for _, t := range a.volumes.transfers {
		if !t.hasEnded {
			at = span.Earlier(at, t.ends)
		}
	}
	return at
}
