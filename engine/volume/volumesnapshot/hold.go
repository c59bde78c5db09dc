package volumesnapshot

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The tasks and jobs that must not touch a volume before its snapshot is complete. They keep waiting if it has failed.

// HoldsTask returns why a task of a service may not start before a snapshot is complete, or nil.
func HoldsTask(v state.View, svc *api.Service, t *api.Task) *api.Phrase {
	if len(svc.Spec.GetUpdate().GetSnapshot()) == 0 {
		return nil
	}
	r := v.Rollout(svc.RolloutId)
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
		if !hasStartedOn(v, r, row) { // otherwise it is too late for a snapshot
			return phrase.AwaitsSnapshot(row.Id)
		}
	}
	return nil
}

// mayLackSnapshots reports whether a rollout's journal leaves open that its snapshots are incomplete.
func mayLackSnapshots(r *api.Rollout) bool {
	if isBeforeOp(r) {
		return true
	}
	op := opOf(r)
	if op == nil {
		return false // it needed none
	}
	return !op.Ok || op.Order == api.OrderStopFirst // with stop-first, the last pass follows the op
}

// bringsNewCode reports whether a task's version may not have run on the data yet.
func bringsNewCode(r *api.Rollout, t *api.Task) bool {
	switch t.Version {
	case r.FromVersion:
		return false
	case r.ToVersion:
		return true
	}
	// It has the version of a superseded rollout. Its held successor waits too, but a task that only restarts doesn't.
	return t.Hold
}

// HoldsJob returns why a job may not run for its release yet, or nil: a service that depends on it has a snapshot to
// take, and the job may be its migration. failure is set if that snapshot has failed.
func HoldsJob(v state.View, job *api.Service) (wait, failure *api.Phrase) {
	if !runsOnce(job.Spec) || hasRun(job) || !v.HasVolumes(job.Stack) {
		return nil, nil
	}
	isJob := func(other *api.Service) bool { return other.Id == job.Id }
	for _, svc := range v.ServicesOf(job.Stack) {
		r := v.Rollout(svc.RolloutId)
		if r.GetRelease() != job.Release || r.Outcome == api.OutcomeSucceeded || r.Outcome == api.OutcomeSuperseded {
			continue
		}
		for _, row := range rowsToSnapshot(v, r) {
			if isComplete(snapshotOf(v, r, row)) || !slices.ContainsFunc(neededJobs(v, r), isJob) {
				continue
			}
			wait = phrase.AwaitsSnapshot(row.Id)
			if r.Phase == api.PhaseRollback { // nothing will take the snapshot any more
				return wait, phrase.SnapshotFailed(row.Id, phrase.ReasonOf(r))
			}
			n := need{rollout: r, since: r.CreatedAt}
			return wait, n.failure(v, row)
		}
	}
	return nil, nil
}
