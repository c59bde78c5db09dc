package status

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// addAftermath adds what clients need to the status of a stack whose release r has failed: the last release that
// has succeeded, and the services that are ahead of it, as db is if release 3 has updated it and then paused at web.
func addAftermath(v state.View, r *api.Release, out *api.StackStatus) {
	out.FailedLog = failedLog(v, r)
	stable := v.Release(r.Stack, v.Stack(r.Stack).StableRelease)
	if stable == nil || stable.Number == r.Number { // a rollback with data is stable from its start
		return
	}
	out.StableRelease = stable.Number
	for _, svc := range v.ServicesOf(r.Stack) {
		if svc.Removed || svc.Spec.Mode == api.ModeJob || svc.Release <= stable.Number {
			continue
		}
		// The number alone doesn't tell: a release also gives it to the services that it doesn't change.
		stableSpec := spec.Find(stable.Spec.GetServices(), svc.Name)
		if stableSpec == nil || spec.Version(stableSpec.Task) != svc.Version {
			out.Ahead = append(out.Ahead, svc.Name)
		}
	}
}

// failedLog returns the id of the task that made a release fail, or else of its service. It returns "" if the
// service is gone, if the new tasks never ran, or if nothing has failed.
func failedLog(v state.View, r *api.Release) string {
	blamed := phrase.FailedService(phrase.ReasonOf(r)) // empty if the reason names no service
	svc := v.Service(spec.ServiceID(r.Stack, blamed))
	if svc == nil {
		return ""
	}
	ro := v.Rollout(svc.RolloutId)
	if ro.GetRelease() != r.Number {
		ro = nil // the service has no rollout in this release, as when it was only scaled or is a job
	}
	returnedTo := "" // failures of the version that a rollback has restored don't explain the release's
	if ro.GetOutcome() == api.OutcomeRolledBack {
		returnedTo = ro.FromVersion
	}
	for _, op := range slices.Backward(ro.GetJournal()) {
		if len(op.Failed) > 0 {
			return op.FailedTask // empty if no task of the slot has started
		}
		if op.Kind == api.OpRun && !op.Ok { // a job of the rollout has failed, such as a migration
			if job := v.Service(spec.ServiceID(r.Stack, op.Text)); job != nil {
				return logOfLastFailure(v, job, r, returnedTo)
			}
		}
	}
	log := logOfLastFailure(v, svc, r, returnedTo)
	wasAborted := ro.GetReasonPhrase().GetCode() == phrase.AbortedBy("").Code
	if wasAborted && log == svc.Id {
		return "" // an operator has ended it, and no task has failed
	}
	return log
}

// logOfLastFailure returns the id of a service's newest failed task since a release began. It returns the service's id
// if there is no such task, and "" if the task never started and so has no log.
func logOfLastFailure(v state.View, svc *api.Service, r *api.Release, exceptVersion string) string {
	var newest *api.Task
	since := r.CreatedAt.AsTime()
	for _, t := range v.TasksOf(svc.Id) {
		hasFailed := t.Status.GetState() == api.TaskState_TASK_STATE_FAILED
		if hasFailed && t.Version != exceptVersion && !t.CreatedAt.AsTime().Before(since) {
			newest = t
			since = t.CreatedAt.AsTime() // only a task that is at least as new can replace it
		}
	}
	switch {
	case newest == nil:
		return svc.Id
	case newest.Status.StartedAt == nil:
		return ""
	}
	return newest.Id
}

// HasAftermath reports whether the release of a running stack was rolled back, has failed or is paused.
func HasAftermath(s *api.StackStatus) bool {
	if s.Stopped || s.Removed {
		return false
	}
	return s.Outcome == api.OutcomeRolledBack || s.Outcome == api.OutcomeFailed || s.Outcome == api.OutcomePaused
}
