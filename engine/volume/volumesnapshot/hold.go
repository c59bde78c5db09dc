package volumesnapshot

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// New code may migrate a volume's data, so it must not start before the snapshot is complete. The control loop asks
// here before it starts a task or a job. They keep waiting if the snapshot has failed.
//
// A rollout takes its snapshots in one op near the start of its journal (op.go). If the op has the order stop-first, it
// ends after a first copy. The rollout then stops the old task, and a last pass completes the snapshot before the new
// task starts.

// HoldsTask returns why a task of a service may not start before a snapshot is complete, or nil.
func HoldsTask(v state.View, svc *api.Service, t *api.Task) *api.Phrase {
	r := v.Rollout(svc.RolloutId)
	if len(r.GetPolicy().GetSnapshot()) == 0 {
		return nil
	}
	// Nothing waits in a rollback, after the rollout is over (Settled), or once its snapshots are known to be complete.
	if r.GetPhase() != api.PhaseForward || v.Settled(svc) || !mayLackSnapshots(r) {
		return nil
	}
	if !bringsNewCode(r, t) {
		return nil
	}
	for _, row := range rowsToSnapshot(v, r) {
		if !slices.Contains(row.Slots, t.SlotId) || isComplete(snapshotOf(v, r, row)) {
			continue
		}
		if !hasStartedOn(v, r, row) { // once a new task was free to start on the row, it is too late for a snapshot
			return phrase.AwaitsSnapshot(row.Id)
		}
	}
	return nil
}

// mayLackSnapshots reports whether a rollout's journal leaves open that its snapshots are incomplete.
func mayLackSnapshots(r *api.Rollout) bool {
	if isBeforeSnapshotOp(r) {
		return true
	}
	op := snapshotOpOf(r)
	if op == nil {
		return false // it needed none
	}
	// The op is still open or has failed. Or it has succeeded, but with stop-first the last pass follows it.
	return !op.Ok || op.Order == api.OrderStopFirst
}

// bringsNewCode reports whether a task's version may not have run on the data yet.
func bringsNewCode(r *api.Rollout, t *api.Task) bool {
	switch t.Version {
	case r.FromVersion:
		return false
	case r.ToVersion:
		return true
	}
	// The task has a third version, from a rollout that this one has superseded. If it is held, that rollout has only
	// prepared it, so its code may never have run. Otherwise it restarts a version that has already run on the data.
	return t.Hold
}

// HoldsJob returns why a job may not run for its release yet, or nil: a service that depends on it has a snapshot to
// take, and the job may be its migration. Both results are about the first incomplete snapshot, and failure is set if
// that has failed.
func HoldsJob(v state.View, job *api.Service) (wait, failure *api.Phrase) {
	if !runsOnce(job.Spec) || hasRun(job) || !v.HasVolumes(job.Stack) {
		return nil, nil
	}
	isJob := func(other *api.Service) bool { return other.Id == job.Id }
	for _, svc := range v.ServicesOf(job.Stack) {
		r := v.Rollout(svc.RolloutId)
		// Only rollouts of the job's own release count. One that has failed still does, as the job must not run without
		// the snapshot.
		if r.GetRelease() != job.Release || r.Outcome == api.OutcomeSucceeded || r.Outcome == api.OutcomeSuperseded {
			continue
		}
		n := needForJob(v, r)
		i := slices.IndexFunc(n.rows, func(row *api.Volume) bool { return !isComplete(snapshotOf(v, r, row)) })
		if i < 0 || !slices.ContainsFunc(prerequisiteJobs(v, r), isJob) {
			continue // this service has its snapshots, or doesn't depend on the job
		}
		row := n.rows[i]
		wait = phrase.AwaitsSnapshot(row.Id)
		if r.Phase == api.PhaseRollback { // nothing will take the snapshot any more
			return wait, phrase.SnapshotFailed(row.Id, phrase.ReasonOf(r))
		}
		return wait, n.failure(v, row)
	}
	return nil, nil
}
