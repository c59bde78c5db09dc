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

// run is the working set of one decision about an operation in progress.
type run struct {
	view    state.View
	now     time.Time
	rows    []*api.Volume        // the view's until they are changed, then copies
	op      *api.VolumeOperation // of the first row
	kind    volumeop.Kind
	changes *api.Changes // nil: nothing is due
	wake    time.Time
	// stopping has the slots that other operations begin to stop in the same call of Next.
	stopping []string
}

func newRun(v state.View, rows []*api.Volume, now time.Time) *run {
	return &run{view: v, now: now, rows: rows, op: rows[0].Operation, kind: volumeop.Of(rows[0].Operation)}
}

func (r *run) stamp() *timestamppb.Timestamp { return timestamppb.New(r.now) }

// target returns the name of the operation's target.
func (r *run) target() string { return r.nameOf(r.op.Target) }

// nameOf returns the name of a node, or its id if it was removed.
func (r *run) nameOf(node string) string { return cmp.Or(r.view.Node(node).GetName(), node) }

// sources returns the ids of the nodes that had the data at the start. Only the restore of a stack has several.
func (r *run) sources() (ids []string) {
	for _, row := range r.rows {
		if !slices.Contains(ids, row.Operation.Source) {
			ids = append(ids, row.Operation.Source)
		}
	}
	return ids
}

// passed reports whether a time has come, and otherwise has the operation looked at then.
func (r *run) passed(at time.Time) bool {
	if r.now.Before(at) {
		r.wake = span.Earlier(r.wake, at)
	}
	return !r.now.Before(at)
}

// set changes the operation in all rows. Only after that may the rows themselves be changed.
func (r *run) set(change func(*api.VolumeOperation)) {
	if r.changes == nil {
		for i, row := range r.rows {
			r.rows[i] = proto.CloneOf(row)
		}
		r.op, r.changes = r.rows[0].Operation, &api.Changes{Volumes: &api.ChangeVolumes{Put: slices.Clone(r.rows)}}
	}
	for _, row := range r.rows {
		change(row.Operation)
	}
}

// enter begins a step, or another pass. A timeout of 0 keeps the deadline.
func (r *run) enter(step string, timeout time.Duration) {
	r.set(func(op *api.VolumeOperation) {
		if op.Step != step {
			op.Wait = nil
		}
		op.Step, op.StepAt, op.Seq, op.Work = step, r.stamp(), op.Seq+1, nil
		if timeout > 0 {
			op.Deadline = timestamppb.New(r.now.Add(timeout))
		}
	})
	if r.kind.KeepsData && runSteps[step] != "" {
		run := proto.CloneOf(r.runOf(r.rows[0]))
		run.Step = runSteps[step]
		r.changes.Backups = &api.ChangeBackups{PutRuns: []*api.BackupRun{run}}
	}
}

// end gives the operation its outcome.
func (r *run) end(outcome string, why *api.Phrase) {
	r.set(func(op *api.VolumeOperation) {
		op.Outcome, op.ReasonPhrase, op.EndedAt, op.Wait, op.Deadline = outcome, why, r.stamp(), nil, nil
	})
}

// worked reports whether the target has done the work of this step for all rows.
func (r *run) worked() bool {
	if r.kind.KeepsData {
		return r.runOf(r.rows[0]).Worked()
	}
	return !slices.ContainsFunc(r.rows, func(row *api.Volume) bool { return row.Operation.Work == nil })
}

// reads reports whether the operation needs the data that the rows have now.
func (r *run) reads() bool { return r.kind.Has(api.VolumeCopy) }
