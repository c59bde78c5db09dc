package volumesnapshot

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Which snapshots a rollout needs right now. Nothing stores that: Next derives it to start and discard snapshots, and
// the rollout derives it to wait (Pending) or to fail (Failure). A rollout needs them in three situations:
//
//  1. Before its snapshot op, if a job that the service depends on, such as a migration, is ready to run.
//  2. While that op is open.
//  3. After an op with the order stop-first, which ends after a first copy. The rollout then stops the old task, and a
//     last pass completes the snapshot before the new task starts.

// need is a rollout's request for its snapshots.
type need struct {
	rollout    *api.Rollout
	rows       []*api.Volume          // the live rows to copy
	since      *timestamppb.Timestamp // runs that had failed before this don't count
	stopsFirst bool                   // the last pass follows the stop of the old task
}

// needOf returns what a rollout, which may be nil, needs now. It has no rows if that is nothing.
func needOf(v state.View, r *api.Rollout) need {
	if len(r.GetPolicy().GetSnapshot()) == 0 || r.Phase != api.PhaseForward {
		return need{}
	}
	if r.Outcome != "" && !state.Halted(r) { // a halted rollout may still be resumed
		return need{}
	}
	if isBeforeSnapshotOp(r) && isJobWaiting(v, r) {
		return needForJob(v, r)
	}
	op := snapshotOpOf(r)
	if op == nil {
		return need{} // the rollout hasn't reached its snapshot op, or has none
	}
	isOpen := op.EndedAt == nil
	// With stop-first, the op succeeds before the last pass. So the need lasts until a new task may have changed a row.
	if op.Order == api.OrderStopFirst && (isOpen || op.Ok) {
		isTooLate := func(row *api.Volume) bool { return hasStartedOn(v, r, row) }
		rows := slices.DeleteFunc(rowsToSnapshot(v, r), isTooLate)
		return need{rollout: r, rows: rows, since: op.BegunAt, stopsFirst: true}
	}
	if isOpen {
		return need{rollout: r, rows: rowsToSnapshot(v, r), since: op.BegunAt}
	}
	return need{}
}

// needForJob returns what a rollout needs before a job may run. The job runs before the rollout's op, so any failure
// since the rollout's creation counts.
func needForJob(v state.View, r *api.Rollout) need {
	return need{rollout: r, rows: rowsToSnapshot(v, r), since: r.CreatedAt}
}

// isJobWaiting reports whether the release has reached a job that must run before a rollout. HoldsJob holds that job
// back until the snapshots are complete.
func isJobWaiting(v state.View, r *api.Rollout) bool {
	for _, job := range jobsYetToRun(v, r) {
		step := state.Step(v.Release(job.Stack, r.Release), job.Name)
		// A job has no step if the release had nothing to change in it. Its run is still due, and waits for no turn.
		if step == nil || step.State == api.StepBegun {
			return true
		}
	}
	return false
}

// hasStartedOn reports whether a rollout has let one of its new tasks start on a row.
func hasStartedOn(v state.View, r *api.Rollout, row *api.Volume) bool {
	for _, slot := range row.Slots {
		for _, t := range v.TasksIn(slot) {
			// The id may have the rollout's generation appended, as in "ID/2".
			isOfRollout := t.RolloutId == r.Id || strings.HasPrefix(t.RolloutId, r.Id+"/")
			wasFreeToStart := t.NodeId != "" && !t.Hold // a held task is prepared, but not started
			if isOfRollout && t.Version == r.ToVersion && wasFreeToStart {
				return true
			}
		}
	}
	return false
}

// snapshotOf returns a rollout's snapshot of a row, which may be incomplete, or nil.
func snapshotOf(v state.View, r *api.Rollout, row *api.Volume) *api.Volume {
	for _, snap := range v.VolumeSnapshotsOf(row.Stack()) {
		info := snap.Trash.Snapshot
		if info.OfKey != row.Key() || snap.NodeId != row.NodeId {
			continue
		}
		if snap.CreatedAt.AsTime().Before(r.CreatedAt.AsTime()) {
			continue // the numbers of releases and rollouts are used again after a stack's removal
		}
		// The rollouts of a release share their snapshots. A rollout also keeps its own when a newer release takes it
		// over, which changes r.Release.
		if info.Rollout == r.Id || info.Release == r.Release {
			return snap
		}
	}
	return nil
}

// isComplete reports whether a snapshot, which may be nil, has all of its data.
func isComplete(snap *api.Volume) bool { return state.VolumeSnapshotOf(snap).GetTakenAt() != nil }

// failure returns why a need for a row's snapshot can't be met, or nil.
func (n need) failure(v state.View, row *api.Volume) *api.Phrase {
	snap := snapshotOf(v, n.rollout, row)
	if isComplete(snap) {
		return nil
	}
	if run := n.failedRun(v, row); run != nil {
		return phrase.SnapshotFailed(row.Id, phrase.ReasonOf(run))
	}
	if snap != nil {
		return nil // it is being taken, and any problem will end its run
	}
	node := v.Node(row.NodeId)
	switch {
	case node.GetStatus() != api.NodeUp:
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotNoNode(row.NodeName))
	case !state.KnowsRows(node):
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotOldAgent(row.NodeName))
	case row.Missing || row.Outdated || row.Unowned:
		return phrase.SnapshotFailed(row.Id, phrase.SnapshotNoData(row.NodeName))
	}
	return nil
}

// failedRun returns a run that has failed to take a row's snapshot since the need arose, or nil.
func (n need) failedRun(v state.View, row *api.Volume) *api.BackupRun {
	for _, run := range v.BackupRunsOf(row.Id) {
		if run.Kind != api.RunSnapshot || run.VolumeKey != row.Key() || !hasFailed(run) {
			continue
		}
		if phrase.Same(phrase.ReasonOf(run), phrase.SnapshotNeedless) {
			continue // Next has discarded it, and may start another one
		}
		if !run.EndedAt.AsTime().Before(n.since.AsTime()) {
			return run
		}
	}
	return nil
}

// hasFailed reports whether a run has ended without success, which includes that it was cancelled.
func hasFailed(run *api.BackupRun) bool { return !run.Open() && run.Outcome != api.OutcomeSucceeded }

// Failure returns why a rollout can't have a snapshot that it needs now, or nil.
func Failure(v state.View, r *api.Rollout) *api.Phrase {
	n := needOf(v, r)
	for _, row := range n.rows {
		if why := n.failure(v, row); why != nil {
			return why
		}
	}
	return nil
}

// Pending returns what the open op of a rollout that takes snapshots waits for, or nil if it is done.
func Pending(v state.View, r *api.Rollout) *api.Phrase {
	if rows := PendingRows(v, r); len(rows) > 0 {
		return phrase.AwaitsSnapshot(rows[0].Id)
	}
	return nil
}

// PendingRows returns the live rows whose snapshots a rollout, which may be nil, is waiting for.
func PendingRows(v state.View, r *api.Rollout) (rows []*api.Volume) {
	n := needOf(v, r)
	for _, row := range n.rows {
		snap := snapshotOf(v, r, row)
		isDone := isComplete(snap) || (n.stopsFirst && lacksOnlyLastPass(v, r, snap))
		if !isDone {
			rows = append(rows, row)
		}
	}
	return rows
}

// lacksOnlyLastPass reports whether a snapshot, which may be nil, is ready for a rollout to stop its old task.
func lacksOnlyLastPass(v state.View, r *api.Rollout, snap *api.Volume) bool {
	info := state.VolumeSnapshotOf(snap)
	if info.GetRollout() != r.Id {
		return false // only the rollout that has started a snapshot stops its tasks for it
	}
	// After the first copy, the run waits in BackupStop until the old task has ended, and then enters BackupLastPass.
	step := v.BackupRun(snap.Id, info.Run).GetStep()
	return step == api.BackupStop || step == api.BackupLastPass
}
