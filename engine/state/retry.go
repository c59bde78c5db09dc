package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// Deploying again gives failing services a fresh start, because the cause may be gone, and the release should be judged
// by new attempts. For example, web.1 has crashed ten times while its database was down, and is in a long back-off. The
// next release lets it start at once, with no failures counted, even if web's spec is unchanged.

// retriesFailures is the command set since which a release retries failing tasks and failed jobs.
const retriesFailures = 11

// NeedsRetry reports whether deploying a stack's playbook again would give a service a new attempt.
func (v View) NeedsRetry(stack string) bool {
	return slices.ContainsFunc(v.ServicesOf(stack), v.serviceNeedsRetry)
}

func (v View) serviceNeedsRetry(svc *api.Service) bool {
	if svc.Removed {
		return false
	}
	if svc.Spec.Mode == api.ModeJob {
		return HasFailedRun(svc)
	}
	for slot, tasks := range v.SlotTasks(svc.Id) {
		if slot.Removed {
			continue
		}
		if t := Latest(tasks); isFailing(t) || isOverdue(t) || hasUnretriedFailure(t) {
			return true
		}
	}
	return false
}

// isFailing reports whether a task follows failures, and hasn't been ready.
func isFailing(t *api.Task) bool {
	return Wanted(t) && t.Failures > 0 && t.Status.GetReadySince() == nil
}

// isOverdue reports whether a task has waited for a dependency for longer than its timeout.
func isOverdue(t *api.Task) bool {
	// The arguments are dummies, as only the codes are compared.
	return Wanted(t) && t.Wait.GetReasonPhrase().GetCode() == phrase.Overdue(0, nil).Code
}

// hasUnretriedFailure reports whether a task has failed, and no release has retried its slot since.
func hasUnretriedFailure(t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED && !t.Retried
}

// HasFailedRun reports whether a job that releases start has run its version without success.
func HasFailedRun(job *api.Service) bool {
	run := DeclaredRun(job)
	if !isStartedByReleases(job.Spec.GetJob()) || run.GetVersion() != job.Version {
		return false
	}
	return run.GetOutcome() == api.OutcomeFailed || run.GetOutcome() == api.OutcomeCancelled
}

// retryTasks makes a service's next attempts count from r: it ends back-offs, and resets counts of failures and the
// timeouts of dependencies. It runs when any release, including an operator's change, declares an existing service
// again. A job gains no retries by it, because its run counts failed tasks instead of reading Failures.
func (w *writer) retryTasks(r *api.Release, svc *api.Service) {
	if w.set < retriesFailures {
		return
	}
	mayRestart := restartsFailedSlots(r, svc)
	var changed []*api.Task // the transaction must not write while SlotTasks iterates
	// Unlike in serviceNeedsRetry, removed slots are included. That starts nothing, as they get no new tasks.
	for _, tasks := range w.SlotTasks(svc.Id) {
		latest := latestIn(w.set, tasks)
		if mayRestart && hasUnretriedFailure(latest) {
			// The slot has no next task, perhaps because its restart policy has given up. The control loop creates one.
			changed = append(changed, markedAsRetried(tasks)...)
		} else if t := w.withoutBackOff(latest); t != nil {
			changed = append(changed, t)
		}
	}
	for _, t := range changed {
		w.put(taskTable, t)
	}
}

// restartsFailedSlots reports whether a release gives a new attempt to the slots of a service whose tasks have failed.
func restartsFailedSlots(r *api.Release, svc *api.Service) bool {
	if svc.Spec.Mode == api.ModeJob {
		return false // see retriesRun
	}
	// Only a playbook overrides a restart policy that gives up, so that scaling one service doesn't repeat another
	// one's work.
	policy := svc.Spec.Restart
	neverGivesUp := policy.GetCondition() != api.RestartNone && policy.GetMaxAttempts() == 0
	return neverGivesUp || IsDeploy(r)
}

// markedAsRetried returns copies of the tasks that have ended, which no longer count for the restart policy.
func markedAsRetried(tasks []*api.Task) (ended []*api.Task) {
	for _, t := range tasks {
		if !Live(t) {
			t = shallowTask(t)
			t.Retried = true
			ended = append(ended, t)
		}
	}
	return ended
}

// withoutBackOff returns a copy of a wanted task without its count of failures and, if it has no node yet, without its
// delay and its wait. It returns nil if there is nothing to reset.
func (w *writer) withoutBackOff(old *api.Task) *api.Task {
	if !Wanted(old) {
		return nil
	}
	waitsWithTimeout := old.NodeId == "" && old.Wait.GetDeadline() != nil // such as for a dependency
	if old.Failures == 0 && !waitsWithTimeout {
		return nil
	}
	t := shallowTask(old)
	t.Failures, t.FailingSince = 0, nil
	if t.NodeId == "" {
		// The timeouts of dependencies count from NotBefore. With nil, they would count from the task's creation.
		t.NotBefore, t.Wait = w.now, nil // the control loop starts a new wait if the task still needs one
	}
	return t
}

// retriesRun reports whether r runs a job again that has failed.
func (w *writer) retriesRun(r *api.Release, job *api.Service) bool {
	if w.set < retriesFailures || !IsDeploy(r) {
		return false
	}
	return job.GetSpec().GetMode() == api.ModeJob && HasFailedRun(job)
}

// setRunVersion sets the version that a job's declared run counts for. The control loop starts another run if that
// isn't the job's version. job is a copy of the row, and must have a declared run.
func setRunVersion(job *api.Service, version string) {
	run := proto.CloneOf(DeclaredRun(job))
	run.Version = version
	if job.Run.Trigger == api.TriggerOperator { // an operator's run has displaced the declared one; see job.go
		job.DeclaredRun = run
	} else {
		job.Run = run
	}
}
