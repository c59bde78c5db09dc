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
		if !isUnproven(old) { // only the stable release can tell an operator's count of 0 from a playbook's
			rollout = shallowRollout(rollout)
			if w.set >= provesStarts && rollout.From == nil && old.StableSpec.Mode == old.Spec.Mode {
				// The release has joined the rollout with which the stack started. Without a version to return to, the
				// service would start the new one, although its jobs may have failed.
				rollout.From, rollout.FromVersion = old.StableSpec, old.StableVersion
			}
			rollout.From = w.specAfterUndo(step, old, rollout.From)
		}
		w.rollBack(rollout, phrase.ReasonOf(r)) // it stores the rollout, and gives the service From
	case step.Action == api.ActionRemove:
		svc := shallowService(old)
		svc.Removed, svc.UpdatedAt = false, w.now
		w.put(serviceTable, svc)
	case isUnproven(old): // the service is new, so there is nothing to return to
		// A release that leaves its stack stopped may succeed before a service has proved itself. That one stays.
		stable := w.Release(r.Stack, w.Stack(r.Stack).GetStableRelease())
		staysDeclared := w.set >= provesStarts && spec.Find(stable.GetSpec().GetServices(), old.Name) != nil
		if !old.Removed && !staysDeclared {
			w.removeService(old)
		}
	case old.StableSpec.GetMode() != old.Spec.GetMode(): // a change of the mode creates the service again
		w.createStableService(r.Stack, releasedSpec{old.StableSpec, old.StableVersion, old.StableRelease}, old)
	default:
		w.returnToStableSpec(r, step, old)
	}
}

// specAfterUndo returns the spec that a service gets when it returns to an earlier one.
func (w *writer) specAfterUndo(step *api.ReleaseStep, svc *api.Service, earlier *api.ServiceSpec) *api.ServiceSpec {
	if step.State == api.StepFailed {
		return earlier // its present count may be the very change that has failed
	}
	return w.withoutOperatorsZero(svc, earlier)
}

// returnToStableSpec undoes a step that needed no rollout, such as a new count or a new version of a job.
func (w *writer) returnToStableSpec(r *api.Release, step *api.ReleaseStep, old *api.Service) {
	svc := shallowService(old)
	w.assignSpec(svc, w.specAfterUndo(step, old, old.StableSpec), old.StableRelease)
	svc.Version = old.StableVersion
	w.noteSchedule(old, svc) // a job's restored schedule counts from now
	w.carryOverScale(old, svc)
	w.restoreRuns(r, old, svc)
	w.put(serviceTable, svc)
}

// restoreRuns adjusts the runs in job, a copy of the row old that has its stable version again. It does nothing for a
// service without runs.
func (w *writer) restoreRuns(r *api.Release, old, job *api.Service) {
	if w.set >= finishesRuns && w.IsFinishingRun(job) {
		return // no service waits for such a job, so its runs stay as they are
	}
	// A run of the new version enters the history as failed. restoredRun replaces it as the newest run below.
	if run := ActiveRun(old); run != nil && run.Version != job.Version && w.set >= keepsRuns {
		recordRun(job, w.endRun(job.Id, run, api.OutcomeFailed, phrase.ReleaseRolledBack(r.Number)))
	}

	if old.Version == job.Version {
		w.cancelPendingRetry(job)
	} else if w.set >= PacesRollbacks && HasFailedRun(job) {
		// An operator's rollback had tolerated the failure of the stable version. The new version has cleared that
		// mark, and never ran. Without the mark, the job's dependents couldn't start.
		job.Tolerated = true
	}
	// This comes last, because the cases above go by the versions that the runs really had.
	job.Run = w.restoredRun(job.Run, job.Version, r.Number)
	job.DeclaredRun = w.restoredRun(job.DeclaredRun, job.Version, r.Number)
}

// cancelPendingRetry lets a job stay failed that a release was going to run again. That release has cleared the
// version of its run.
func (w *writer) cancelPendingRetry(job *api.Service) {
	if run := DeclaredRun(job); w.set >= retriesFailures && run != nil && run.Version == noVersion {
		setRunVersion(job, job.Version)
	}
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
