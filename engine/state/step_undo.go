package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// What the automatic rollback of a release does to each of its services.
//
// A step with ActionRollout is undone by turning its rollout around. Any other step is undone by changing the service's
// row, which the control loop then follows. That includes ActionCreate, even if it has a first rollout, as that has no
// version to return to. A job returns to its stable version without running it again.

// undoStep starts to undo a step of a release. step has the state that it had before the rollback reached it.
func (w *writer) undoStep(r *api.Release, step *api.ReleaseStep) {
	old := w.Service(spec.ServiceID(r.Stack, step.Service))
	if old == nil {
		return
	}
	rollout := w.Rollout(old.RolloutId)
	ownsRollout := rollout != nil && rollout.Release == r.Number
	if ownsRollout && rollout.Plain {
		return // it belongs to an operator's rollback, or its own rollback was tried and given up
	}
	switch {
	case ownsRollout && step.Action == api.ActionRollout:
		// From is the spec to return to. If an operator had scaled it to 0, a service that works keeps its replicas.
		// withoutOperatorsZero needs the stable release to tell that from a playbook's 0. This only applies if another
		// service has failed: after its own failure, a task that serves right now proves nothing.
		if step.State != api.StepFailed && old.StableSpec != nil {
			rollout = shallowRollout(rollout)
			rollout.From = w.withoutOperatorsZero(old, rollout.From)
		}
		w.rollBack(rollout, phrase.ReasonOf(r)) // it stores the rollout, and gives the service From
	case step.Action == api.ActionRemove:
		svc := shallowService(old)
		svc.Removed, svc.UpdatedAt = false, w.now
		w.put(serviceTable, svc)
	case old.StableSpec == nil: // the service is new, so there is nothing to return to
		if !old.Removed {
			w.removeService(old)
		}
	case old.StableSpec.GetMode() != old.Spec.GetMode(): // a change of the mode creates the service again
		w.createStableService(r.Stack, target{old.StableSpec, old.StableVersion, old.StableRelease}, old)
	default:
		w.returnToStableSpec(r, step, old)
	}
}

// returnToStableSpec undoes a step that needed no rollout, such as a new count or a new version of a job.
func (w *writer) returnToStableSpec(r *api.Release, step *api.ReleaseStep, old *api.Service) {
	svc := shallowService(old)
	w.assignSpec(svc, old.StableSpec, old.StableRelease)
	svc.Version = old.StableVersion
	if step.State != api.StepFailed { // otherwise the count that it would keep may be the very change that has failed
		svc.Spec = w.withoutOperatorsZero(old, svc.Spec)
	}
	w.noteSchedule(old, svc) // a job's restored schedule counts from now
	w.carryOverScale(old, svc)
	w.restoreRuns(r, old, svc)
	w.put(serviceTable, svc)
}

// restoreRuns adjusts the runs in job, a copy of the row old that has its stable version again. It does nothing for a
// service without runs.
func (w *writer) restoreRuns(r *api.Release, old, job *api.Service) {
	changesVersion := old.Version != job.Version
	// A run of the new version enters the history as failed. restoredRun replaces it as the newest run below.
	if run := ActiveRun(old); run != nil && run.Version != job.Version && w.set >= keepsRuns {
		recordRun(job, w.endRun(job.Id, run, api.OutcomeFailed, phrase.ReleaseRolledBack(r.Number)))
	}

	// The release was going to run a failed job again, and has cleared the version of its run for that.
	declared := DeclaredRun(job)                             // the newest run that no operator has started
	awaitsRetry := declared != nil && declared.Version == "" // see setRunVersion
	if w.set >= retriesFailures && awaitsRetry && !changesVersion {
		setRunVersion(job, job.Version) // its retry never started, so it stays failed
	}
	// HasFailedRun goes by job.Version, which is the stable version again. So that version has failed, and the new one
	// never ran. This happens after an operator's rollback has tolerated the failure (rollBackJob). The new version
	// cleared that mark, and without it, the job's dependents couldn't start.
	if w.set >= PacesRollbacks && changesVersion && HasFailedRun(job) {
		job.Tolerated = true
	}

	// This comes last, because the cases above go by the versions that the runs really had.
	job.Run = w.restoredRun(job.Run, job.Version, r.Number)
	job.DeclaredRun = w.restoredRun(job.DeclaredRun, job.Version, r.Number)
}

// restoredRun returns the run that a job has after a rollback to a version. A run of another version is relabeled as a
// success of this version, so that the control loop doesn't run the job again.
func (w *writer) restoredRun(run *api.JobRun, version string, release uint64) *api.JobRun {
	if run == nil || run.Version == version {
		return run
	}
	run = proto.CloneOf(run)
	run.Version, run.Outcome = version, api.OutcomeSucceeded
	run.Reason, run.ReasonPhrase = w.textOrPhrase(phrase.AsBeforeRelease(release))
	return run
}
