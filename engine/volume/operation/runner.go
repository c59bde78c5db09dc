package operation

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/internal/span"
)

// runner decides the next step of one operation in progress, and collects the changes for it. It lives for one
// decision. Each row has its own copy of the operation; they have the same step, but their own work and generation
// and, in the restore of a stack, their own source and target.
type runner struct {
	view state.View
	now  time.Time
	rows []*api.Volume        // read-only; see editRows
	op   *api.VolumeOperation // of the first row
	kind volumeop.Kind
	// stopping has the slots that other operations begin to stop in the same call of Next.
	stopping []string

	changes *api.Changes // nil: nothing is due
	wake    time.Time    // when to decide again if nothing is due; see reachedOrWake
}

func newRunner(v state.View, rows []*api.Volume, now time.Time) *runner {
	op := rows[0].Operation
	return &runner{view: v, now: now, rows: rows, op: op, kind: volumeop.Of(op)}
}

func (r *runner) isMove() bool     { return r.kind.Transfers }
func (r *runner) isBackup() bool   { return r.kind.KeepsData }
func (r *runner) isRecovery() bool { return r.kind.Fences }

func (r *runner) timestamp() *timestamppb.Timestamp { return timestamppb.New(r.now) }

// targetName returns the name of the operation's target.
func (r *runner) targetName() string { return r.nodeName(r.op.Target) }

// nodeName returns the name of a node, or its id if it was removed.
func (r *runner) nodeName(node string) string { return cmp.Or(r.view.Node(node).GetName(), node) }

// nodeNameOf returns the name of a successor's node, or of the target if it has none yet.
func (r *runner) nodeNameOf(t *api.Task) string { return r.nodeName(cmp.Or(t.NodeId, r.op.Target)) }

// sources returns the ids of the nodes that had the data at the start. Only the restore of a stack has several.
func (r *runner) sources() (ids []string) {
	for _, row := range r.rows {
		if !slices.Contains(ids, row.Operation.Source) {
			ids = append(ids, row.Operation.Source)
		}
	}
	return ids
}

// reachedOrWake reports whether a time has come. If not, it makes sure that Next is called again by then.
func (r *runner) reachedOrWake(at time.Time) bool {
	if r.now.Before(at) {
		r.wake = span.Earlier(r.wake, at)
		return false
	}
	return true
}

// entry returns the changes for this decision's log entry. It always stores all rows, which makes it compare-and-set.
func (r *runner) entry() *api.Changes {
	if r.changes == nil {
		for i, row := range r.rows {
			r.rows[i] = proto.CloneOf(row)
		}
		r.op = r.rows[0].Operation
		// Put gets its own slice, because rows for the trash are appended to it.
		r.changes = &api.Changes{Volumes: &api.ChangeVolumes{Put: slices.Clone(r.rows)}}
	}
	return r.changes
}

// editRows returns the rows as the entry stores them, which may be changed. r.rows and r.op show those changes.
func (r *runner) editRows() []*api.Volume { return r.entry().Volumes.Put[:len(r.rows)] }

func (r *runner) changeTask(change *api.TaskChange) {
	entry := r.entry()
	entry.Change = append(entry.Change, change)
}

// update changes the operation in all rows.
func (r *runner) update(change func(*api.VolumeOperation)) {
	for _, row := range r.editRows() {
		change(row.Operation)
	}
}

// keepDeadline is the timeout of a step that shares the deadline of the one before it.
const keepDeadline time.Duration = 0

// enter begins a step, or another pass of the same step.
func (r *runner) enter(step string, timeout time.Duration) {
	r.update(func(op *api.VolumeOperation) {
		if op.Step != step {
			op.Wait = nil // a wait and its deadline continue across passes, but not across steps
		}
		op.Step = step
		op.StepAt = r.timestamp()
		op.Seq++ // the target does the work of each Seq once
		op.Work = nil
		if timeout > 0 {
			op.Deadline = timestamppb.New(r.now.Add(timeout))
		}
	})
	// A backup's run takes the step in the same entry. That run exists, or endedRun would have ended the operation.
	if runStep := runSteps[step]; r.isBackup() && runStep != "" {
		run := proto.CloneOf(r.runOf(r.rows[0]))
		run.Step = runStep
		r.entry().Backups = &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	}
}

// end gives the operation its outcome.
func (r *runner) end(outcome string, why *api.Phrase) {
	r.update(func(op *api.VolumeOperation) {
		op.Outcome = outcome
		op.ReasonPhrase = why
		op.EndedAt = r.timestamp()
		op.Wait = nil
		op.Deadline = nil
	})
}

// isWorkDone reports whether the target has done the work of this step for all rows.
func (r *runner) isWorkDone() bool {
	if r.isBackup() { // a backup has one row, and its node reports to the run
		return r.runOf(r.rows[0]).Worked()
	}
	for _, row := range r.rows {
		if row.Operation.Work == nil {
			return false
		}
	}
	return true
}

// readsOldData reports whether the operation needs the data that the rows have now, as a move and a backup do.
func (r *runner) readsOldData() bool { return r.kind.Has(api.VolumeCopy) }
