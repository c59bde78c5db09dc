package volumesnapshot

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// What waits for a snapshot, besides the op of its rollout. A failed snapshot holds it, too.

// HoldsTask returns why a task of a service may not start before a snapshot is complete, or nil.
func HoldsTask(v state.View, svc *api.Service, t *api.Task) *api.Phrase {
	if len(svc.Spec.GetUpdate().GetSnapshot()) == 0 {
		return nil
	}
	r := v.Rollout(svc.RolloutId)
	if r.GetPhase() != api.PhaseForward || v.Settled(svc) || t.Version == r.FromVersion ||
		len(r.Journal) > 1 && opOf(r) == nil {
		return nil
	}
	// The held successor of a superseded rollout waits as well. A task that restarts a version which has run doesn't.
	op := opOf(r)
	if !t.Hold && t.Version != r.ToVersion || op.GetOk() && op.Order != api.OrderStopFirst {
		return nil
	}
	for _, row := range sources(v, r) {
		if slices.Contains(row.Slots, t.SlotId) && !isComplete(of(v, r, row)) && !hasStartedOn(v, r, row) {
			return phrase.AwaitsSnapshot(row.Id)
		}
	}
	return nil
}

// HoldsJob returns why a job may not run for its release yet, or nil: a service that depends on it has a snapshot to
// take, and the job may be its migration. failure is set if that snapshot has failed.
func HoldsJob(v state.View, job *api.Service) (wait, failure *api.Phrase) {
	if !runsOnce(job.Spec) || state.DeclaredRun(job).GetVersion() == job.Version || !v.HasVolumes(job.Stack) {
		return nil, nil
	}
	isJob := func(other *api.Service) bool { return other.Id == job.Id }
	for _, svc := range v.ServicesOf(job.Stack) {
		r := v.Rollout(svc.RolloutId)
		if r.GetRelease() != job.Release || r.Outcome == api.OutcomeSucceeded || r.Outcome == api.OutcomeSuperseded {
			continue
		}
		for _, row := range sources(v, r) {
			switch {
			case isComplete(of(v, r, row)) || !slices.ContainsFunc(neededJobs(v, r), isJob):
			case r.Phase == api.PhaseRollback: // nothing takes it any more
				return phrase.AwaitsSnapshot(row.Id), phrase.SnapshotFailed(row.Id, phrase.ReasonOf(r))
			default:
				return phrase.AwaitsSnapshot(row.Id), need{rollout: r, since: r.CreatedAt}.failure(v, row)
			}
		}
	}
	return nil, nil
}
