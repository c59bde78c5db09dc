package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A release is judged by new attempts: it starts over where its services were failing, as the cause may be gone.

// retriesFailures is the command set since which a release does so.
const retriesFailures = 11

// retriesFirstRollouts is the command set since which it also retries a first rollout if it changes the count.
const retriesFirstRollouts = 12

// isFromPlaybook reports whether `orch run` made a release, and not an operator's change to the one before.
func isFromPlaybook(r *api.Release) bool {
	return phrase.CauseOf(r).GetCode() == phrase.Run.Code || keepsCounts(r)
}

// keepsCounts reports whether a playbook's release has the replica counts that operators had set.
func keepsCounts(r *api.Release) bool { return phrase.CauseOf(r).GetCode() == phrase.RunKeep.Code }

// NeedsRetry reports whether deploying a stack's playbook again would give a service a new attempt.
func (v View) NeedsRetry(stack string) bool {
	for _, svc := range v.ServicesOf(stack) {
		switch {
		case svc.Removed:
		case svc.Spec.Mode == api.ModeJob:
			if HasFailedRun(svc) {
				return true
			}
		default:
			for slot, tasks := range v.SlotTasks(svc.Id) {
				if t := Latest(tasks); !slot.Removed && (isFailing(t) || isOverdue(t) || hasFailed(t)) {
					return true
				}
			}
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
	return Wanted(t) && t.Wait.GetReasonPhrase().GetCode() == phrase.Overdue(0, nil).Code
}

// hasFailed reports whether a task has failed, and no release has retried its slot since.
func hasFailed(t *api.Task) bool {
	return t.GetStatus().GetState() == api.TaskState_TASK_STATE_FAILED && !t.Retried
}

// HasFailedRun reports whether a job that releases start has run its version without success.
func HasFailedRun(job *api.Service) bool {
	run, policy := DeclaredRun(job), job.Spec.GetJob()
	return policy.GetSchedule() == "" && !policy.GetOnDemand() && run.GetVersion() == job.Version &&
		(run.GetOutcome() == api.OutcomeFailed || run.GetOutcome() == api.OutcomeCancelled)
}

// retryTasks makes a service's next attempts count from r: it ends back-offs, and resets counts of failures and the
// timeouts of dependencies. Only a playbook also starts slots again that their restart policy has given up, so that
// scaling one service doesn't repeat another one's work.
func (w *writer) retryTasks(r *api.Release, svc *api.Service) {
	if w.set < retriesFailures {
		return
	}
	policy := svc.Spec.Restart
	mayRestart := svc.Spec.Mode != api.ModeJob &&
		(isFromPlaybook(r) || policy.GetCondition() != api.RestartNone && policy.GetMaxAttempts() == 0)
	var changed []*api.Task
	for _, tasks := range w.SlotTasks(svc.Id) {
		switch latest := latestIn(w.set, tasks); {
		case mayRestart && hasFailed(latest):
			for _, old := range slices.DeleteFunc(slices.Clone(tasks), Live) {
				t := shallow(old)
				t.Retried = true
				changed = append(changed, t)
			}
		case !Wanted(latest):
		case latest.NodeId == "" && (latest.Failures > 0 || latest.Wait.GetDeadline() != nil):
			t := shallow(latest)
			t.Failures, t.FailingSince, t.NotBefore, t.Wait = 0, nil, w.now, nil
			changed = append(changed, t)
		case latest.Failures > 0:
			t := shallow(latest)
			t.Failures, t.FailingSince = 0, nil
			changed = append(changed, t)
		}
	}
	for _, t := range changed {
		w.put(taskTable, t)
	}
}

// retriesRun reports whether r runs a job again that has failed.
func (w *writer) retriesRun(r *api.Release, job *api.Service) bool {
	return w.set >= retriesFailures && isFromPlaybook(r) && job.GetSpec().GetMode() == api.ModeJob && HasFailedRun(job)
}

// setRunVersion sets the version that a job's declared run counts for. With none, the job runs again.
func setRunVersion(job *api.Service, version string) {
	run := proto.CloneOf(DeclaredRun(job))
	if run.Version = version; job.Run.Trigger == api.TriggerOperator {
		job.DeclaredRun = run
	} else {
		job.Run = run
	}
}
