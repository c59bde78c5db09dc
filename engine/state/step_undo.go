package state

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// What the automatic rollback of a release does to each of its services.

// undoStep starts to undo a step of a release. step has the state that it had before the rollback reached it.
func (w *writer) undoStep(r *api.Release, step *api.ReleaseStep) {
	old := w.Service(spec.ServiceID(r.Stack, step.Service))
	if old == nil {
		return
	}
	rollout := w.Rollout(old.RolloutId)
	ownsRollout := rollout != nil && rollout.Release == r.Number
	if ownsRollout && rollout.Plain {
		return // it is going back already, or that has been tried
	}
	switch {
	case ownsRollout && step.Action == api.ActionRollout:
		// keepRunning is for a service that works, and is only undone because another one has failed. If its own step
		// has failed, a task that serves at this moment doesn't show that it works.
		if step.State != api.StepFailed && old.StableSpec != nil {
			rollout = shallowRollout(rollout)
			rollout.From = w.keepRunning(old, rollout.From)
		}
		w.rollBack(rollout, phrase.ReasonOf(r))
	case step.Action == api.ActionRemove:
		svc := shallowService(old)
		svc.Removed, svc.UpdatedAt = false, w.now
		w.put(serviceTable, svc)
	case old.StableSpec == nil: // the service is new, so there is nothing to return to
		if !old.Removed {
			w.removeService(old)
		}
	case old.StableSpec.GetMode() != old.Spec.GetMode(): // a change of the mode creates the service again
		stable := &api.Release{Stack: r.Stack, Number: old.StableRelease}
		w.createService(stable, old, old.StableSpec, old.StableVersion, stableAtOnce)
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
		svc.Spec = w.keepRunning(old, svc.Spec)
	}
	w.noteSchedule(old, svc)
	w.keepCount(old, svc)
	w.restoreRuns(r, old, svc)
	w.put(serviceTable, svc)
}

// restoreRuns adjusts the runs in job, a copy of the row old that has its stable version again. It does nothing for a
// service without runs.
func (w *writer) restoreRuns(r *api.Release, old, job *api.Service) {
	changesVersion := old.Version != job.Version
	if run := ActiveRun(old); run != nil && run.Version != job.Version && w.set >= keepsRuns {
		recordRun(job, w.endRun(job.Id, run, api.OutcomeFailed, phrase.ReleaseRolledBack(r.Number)))
	}

	declared := DeclaredRun(job)
	awaitsRetry := declared != nil && declared.Version == "" // see setRunVersion
	if w.set >= retriesFailures && awaitsRetry && !changesVersion {
		setRunVersion(job, job.Version) // its retry never started, so it stays failed
	}
	// A job that an operator's rollback has left failed is tolerated again, if this release never ran it.
	if w.set >= PacesRollbacks && changesVersion && HasFailedRun(job) {
		job.Tolerated = true
	}

	job.Run = w.restoredRun(job.Run, job.Version, r.Number)
	job.DeclaredRun = w.restoredRun(job.DeclaredRun, job.Version, r.Number)
}

// restoredRun returns the run of a job that is rolled back to a version. That version doesn't run again: its run counts
// as done.
func (w *writer) restoredRun(run *api.JobRun, version string, release uint64) *api.JobRun {
	if run == nil || run.Version == version {
		return run
	}
	run = proto.CloneOf(run)
	run.Version, run.Outcome = version, api.OutcomeSucceeded
	run.Reason, run.ReasonPhrase = w.textOrPhrase(phrase.AsBeforeRelease(release))
	return run
}
