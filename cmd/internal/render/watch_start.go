package render

import (
	"context"
	"fmt"
	"time"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// WatchStart is like WatchStack for a stack that was just started. If its newest release had failed or was rolled back
// before that, only the tasks count. The stack still reports that outcome, which would otherwise fail the start at
// once.
func WatchStart(ctx context.Context, client clients.Cluster, stack string, timeout time.Duration, p *Progress) error {
	var first *api.StackStatus
	return watchStack(ctx, client, stack, 0, timeout, p, func(s *api.StackStatus, _ time.Time) *api.StackStatus {
		if first == nil {
			first = s
		}
		hadFailed := first.Outcome == api.OutcomeRolledBack || first.Outcome == api.OutcomeFailed
		isOvertaken := s.Release != first.Release || s.Stopped || s.Removed // by another command, since the start
		if !hadFailed || isOvertaken {
			return s
		}
		return withoutRelease(s)
	})
}

// withoutRelease returns the status of a stack as far as it concerns the tasks.
func withoutRelease(stack *api.StackStatus) *api.StackStatus {
	out := &api.StackStatus{
		Stack: stack.Stack, Converged: true, Unowned: stack.Unowned,
		Reason: fmt.Sprintf("release %d %s earlier: `orch status %s` says why",
			stack.Release, phrase.Outcome(stack.Outcome), stack.Stack),
	}
	for _, reported := range stack.Services {
		svc := withoutRollout(reported, stack.Release)
		// As at any start, a task may need several attempts, so a failure doesn't end the wait.
		if reported.State == api.OutcomeRolledBack && !svc.Converged {
			svc.State, svc.Reason = api.ServiceStarting, svc.LastFailure
			svc.Failed = false
		}
		out.Converged = out.Converged && svc.Converged
		out.Failed = out.Failed || svc.Failed
		out.Services = append(out.Services, svc)
	}
	return out
}
