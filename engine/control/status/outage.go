package status

import (
	"fmt"
	"slices"
	"time"

	"orch/engine/api"
)

const (
	// jobWaitNotice is how long a run of a job may wait for its first task before that is a problem.
	jobWaitNotice = time.Minute
	// startNotice is the same for a task that a release adds to a service that has other ready tasks.
	startNotice = 10 * time.Minute
)

// Outage returns why a service of a stack doesn't do what is declared, or "" if it does. It needs only the status, so
// that clients can call it with the response of an older engine.
func Outage(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) string {
	switch {
	case stack.Stopped || stack.Removed || s.State == api.ServiceStopped:
		return ""
	case s.Mode == api.ModeJob:
		if s.Failed {
			return "its run failed: " + s.Reason
		}
		if s.State == api.ServiceWaiting && s.Reason != "" && now.Sub(s.Since.AsTime()) >= jobWaitNotice {
			return "its run can't proceed: " + s.Reason
		}
		return ""
	case s.Converged:
		return ""
	// The service either has ready tasks beside its surplus ones, or a release in progress (no outcome) is stopping
	// them.
	case s.State == api.ServiceStopping && (s.Ready > 0 || stack.Outcome == ""):
		return "" // the tasks that are stopping aren't wanted any more
	case s.Autoscale != nil && s.State == api.ServiceScaling:
		return "" // it wakes or grows, and no task is in trouble
	case s.Want > 0 && s.Ready == 0:
		return "it has no ready task: " + s.Reason
	case s.Failed:
		return s.Reason
	case s.Ready < s.Want && !isShortageExpected(stack, s, now):
		return fmt.Sprintf("only %d of its %d tasks are ready: %s", s.Ready, s.Want, s.Reason)
	}
	return ""
}

// isShortageExpected reports whether a release in progress explains why a service lacks some tasks. A rollout may take
// tasks down within its bounds, and has deadlines of its own.
func isShortageExpected(stack *api.StackStatus, s *api.ServiceStatus, now time.Time) bool {
	return stack.Outcome == "" && s.State != api.ServiceDegraded && !isStalled(s, now)
}

// isStalled reports whether a release has waited long for a task that it adds. No deadline ends that wait.
func isStalled(s *api.ServiceStatus, now time.Time) bool {
	return (s.State == api.ServiceStarting || s.State == api.ServiceScaling) && now.Sub(s.Since.AsTime()) >= startNotice
}

// HasRecovered reports whether a stack runs all that its failed release r declared, as it does when a missing image
// arrives later. The release keeps its outcome, but nothing is wrong any more.
func HasRecovered(stack *api.StackStatus, r *api.Release) bool {
	if r.GetOutcome() != api.OutcomeFailed || r.Number != stack.Release {
		return false
	}
	// A step without a state has never begun.
	isLeftOut := func(s *api.ReleaseStep) bool { return s.State == "" || s.Skipped }
	isUnhealthy := func(s *api.ServiceStatus) bool { return !s.Converged || s.Failed }
	return !slices.ContainsFunc(r.Steps, isLeftOut) && !slices.ContainsFunc(stack.Services, isUnhealthy)
}
