package verdict

// Engines up to 0.2.0 send no verdict. Clients infer it from the rest of the status, which tells neither the cause of a
// fault nor whether a change is blocked.

import (
	"cmp"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
)

func inferForStack(s *api.StackStatus) Verdict { return InferWithRelease(s, nil) }

// InferWithRelease is OfStack for the response of an older engine. With the stack's newest release, which may be nil,
// it can also tell whether the stack has recovered from the failure of that.
func InferWithRelease(s *api.StackStatus, newest *api.Release) Verdict {
	health := stackHealth(s, s.GetRelease() > 1)
	if s.GetConverged() && !s.Failed {
		return Verdict{health, noChange()}
	}
	return Verdict{health, stackChange(s, newest)}
}

func inferForService(stack *api.StackStatus, s *api.ServiceStatus) Verdict {
	s = cmp.Or(s, &api.ServiceStatus{State: api.ServiceStopped, Converged: true})
	healthState, cause := inferHealth(stack, s)
	health := newHealth(healthState, fact{cause, s.Since})
	if s.Mode != api.ModeJob {
		health.Serving = s.Ready
	}
	return Verdict{health, inferChange(stack, s, health)}
}

func inferHealth(stack *api.StackStatus, s *api.ServiceStatus) (string, *api.VerdictCause) {
	// A service that has ready tasks beside its surplus ones is also said to be stopping.
	isShuttingDown := s.State == api.ServiceStopped || (s.State == api.ServiceStopping && s.Ready < s.Want)
	isWaking := s.Autoscale != nil && s.State == api.ServiceScaling && s.Ready == 0
	wantsNoTask := s.Want == 0 && s.Ready == 0
	switch {
	case stack.GetStopped() || stack.GetRemoved() || isShuttingDown:
		return api.HealthStopped, because(api.CauseStopped, "")
	case s.Mode == api.ModeJob:
		return inferJobHealth(stack, s)
	case s.NextStart.GetProblem() != "":
		return api.HealthDown, onNode(api.CauseNoNode, s.NextStart.Node, s.NextStart.Problem)
	case s.State == api.ServiceAsleep || isWaking:
		return api.HealthAsleep, because(api.CauseIdle, "")
	case wantsNoTask && s.Autoscale != nil && !s.Pinned: // its state is about a rollout
		return api.HealthAsleep, because(api.CauseIdle, "")
	case wantsNoTask:
		return api.HealthStopped, because(api.CauseNoReplicas, "")
	case s.Ready == 0:
		return api.HealthDown, because(inferShortage(stack, s), s.Reason)
	case status.Symptom(s) != "":
		return api.HealthFailingClients, because(api.CauseSymptom, status.Symptom(s))
	case s.Ready < s.Want || s.OnlySurgeServes:
		return api.HealthDegraded, because(inferShortage(stack, s), cmp.Or(s.Reason, s.Warning))
	}
	return api.HealthOK, nil
}

func inferJobHealth(stack *api.StackStatus, s *api.ServiceStatus) (string, *api.VerdictCause) {
	switch {
	case s.NextStart.GetProblem() != "":
		return api.HealthDegraded, onNode(api.CauseNoNode, s.NextStart.Node, s.NextStart.Problem)
	case s.Failed:
		return api.HealthDegraded, because(api.CauseRunFailed, "its run failed: "+s.Reason)
	case s.State == api.ServiceWaiting && s.Reason != "" && stack.GetOutcome() != "": // not for its turn in a release
		return api.HealthDegraded, because(api.CauseUnknown, s.Reason)
	}
	return api.HealthOK, nil
}

// inferShortage returns the code of the cause for which a service lacks tasks.
func inferShortage(stack *api.StackStatus, s *api.ServiceStatus) string {
	isReleasing := stack != nil && stack.Outcome == ""
	switch {
	case s.LastFailure != "" || s.State == api.ServiceFailing:
		return api.CauseTaskFailing
	case s.State == api.ServiceDegraded || s.Failed:
		return api.CauseUnknown
	case isReleasing && stack.Release == 1:
		return api.CauseFirstStart
	case isReleasing || s.State == api.ServiceScaling || s.State == api.ServiceUpdating:
		return api.CauseStarting
	}
	return api.CauseUnknown
}

func inferChange(stack *api.StackStatus, s *api.ServiceStatus, health *api.HealthVerdict) *api.ChangeVerdict {
	as := func(changeState, code string) *api.ChangeVerdict {
		return newChange(changeState, fact{because(code, rollout.Readable(s.Reason)), s.Since})
	}
	isUpdating := s.State == api.ServiceUpdating
	switch {
	case s.Converged:
		return noChange()
	case isUpdating && s.Rollout != nil && openOp(s.Rollout).GetKind() == api.OpWaitSignal:
		return as(api.ChangeAwaitingOperator, api.CauseSignal)
	case s.State == api.ServiceRollingBack, isUpdating && rollout.IsRevert(s.Rollout):
		return as(api.ChangeProgressing, api.CauseRollback)
	case isUpdating:
		return as(api.ChangeProgressing, api.CauseRelease)
	case s.State == api.OutcomePaused || s.State == api.OutcomeNeedsOperator:
		return as(api.ChangeAwaitingOperator, api.CausePaused)
	case s.State == api.OutcomeRolledBack:
		return as(api.ChangeFailedRestored, api.CauseRelease)
	case stack.GetOutcome() == api.OutcomeFailed, s.Failed && !hasFault(health):
		return as(api.ChangeFailedMixed, api.CauseRelease)
	case hasFault(health):
		return noChange()
	}
	return as(api.ChangeProgressing, api.CauseTasks)
}
