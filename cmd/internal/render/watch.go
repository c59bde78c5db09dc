package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/span"
)

// WatchStack prints the progress of a stack until a release of it (0: the newest) has converged. It returns an error
// with the reasons if the release fails, or doesn't converge within the timeout (0: none).
func WatchStack(
	ctx context.Context, client clients.Cluster, stack string, release uint64, timeout time.Duration, p *Progress,
) error {
	asReported := func(s *api.StackStatus, _ time.Time) *api.StackStatus { return s }
	return watchStack(ctx, client, stack, release, timeout, p, asReported)
}

// portsTimeout is how long the check of a converged stack's ports may take as a whole.
const portsTimeout = 15 * time.Second

// watchStack is like WatchStack, but passes each status through judge, which may change whether it counts as converged
// or failed. That verdict may depend on the time, as in Pins.monitor, so judge is also called each second.
func watchStack(
	ctx context.Context, client clients.Cluster, stack string, release uint64, timeout time.Duration, p *Progress,
	judge func(*api.StackStatus, time.Time) *api.StackStatus,
) error {
	request := &api.WatchStackRequest{Stack: stack, Release: release}
	last, err := wait.Until(ctx, wait.Config[*api.StackStatus]{
		Source:  wait.Stream(clients.BindStream(client.WatchStack, request)),
		Goal:    func(s *api.StackStatus) bool { return s.Failed || s.Converged },
		Timeout: timeout,
		Judge:   judge,
		Show: func(s *api.StackStatus) {
			p.offer(s)
			p.status(s)
		},
		Refresh: p.refresh,
	})
	switch {
	case errors.Is(err, wait.ErrTimeout):
		return p.reportTimeout(stack, last, timeout)
	case err != nil && ctx.Err() != nil:
		return interrupted(stack, cmp.Or(release, last.GetRelease()), p.Ephemeral)
	case err != nil:
		return err
	case last.Failed:
		p.printFailed(last)
		return cli.Exit(1, failureText(last, "orch: stack "+stack+" did not converge:"))
	}
	ctx, cancel := context.WithTimeout(ctx, portsTimeout)
	defer cancel()
	p.endpoint = publishedEndpoint(ctx, client)
	checkPorts(ctx, client, last)
	p.printConverged(last)
	return nil
}

// reportTimeout returns the error for a stack that has not converged in time. last is nil if no status has arrived.
func (p *Progress) reportTimeout(stack string, last *api.StackStatus, timeout time.Duration) error {
	if last == nil {
		return fmt.Errorf("the cluster reported nothing about stack %s within %s",
			stack, span.Format(max(timeout, wait.FirstStatusTimeout)))
	}
	p.printFailed(last)
	text := failureText(last, fmt.Sprintf("orch: stack %s did not converge within %s:", stack, span.Format(timeout)))
	if !p.Ephemeral {
		text += "\n" + followText(last)
	}
	return cli.Exit(1, text)
}

// followText returns how to follow a release that this command no longer waits for.
func followText(s *api.StackStatus) string {
	if s.Release == 0 { // Pins or WatchStart has judged only the tasks
		return fmt.Sprintf("The cluster keeps trying: `orch ps %s` shows the tasks", s.Stack)
	}
	text := fmt.Sprintf("Release %d continues in the cluster: `orch ps %s` shows its tasks", s.Release, s.Stack)
	for _, svc := range s.Services {
		if !svc.Converged && svc.Rollout != nil && svc.Rollout.Outcome == "" {
			return text + fmt.Sprintf(", `orch rollout watch %s/%s` follows its rollout", s.Stack, svc.Name)
		}
	}
	return text
}

// interrupted returns the error of a command that was interrupted while it waited for a release (0: unknown). ephemeral
// means that the cluster ends with the command.
func interrupted(stack string, release uint64, ephemeral bool) error {
	what := "stack " + stack
	if release > 0 {
		what = fmt.Sprintf("release %d of stack %s", release, stack)
	}
	if ephemeral {
		// Such a cluster is stopped by an interrupt, so this is not a failure.
		return cli.Exit(0, fmt.Sprintf("Interrupted: %s had not converged; its tasks are stopped.", what))
	}
	return cli.Exit(1, fmt.Sprintf("orch: stopped waiting: %s continues in the cluster; "+
		"`orch ps %s` and `orch rollout ls` show its progress", what, stack))
}

// failureText returns why a release failed or doesn't converge. head starts the list of its services' reasons.
func failureText(s *api.StackStatus, head string) string {
	lines, a := []string{head}, verdict.AftermathOf(s)
	switch why := ResultText(s.Reason); {
	case a != nil && s.Outcome == api.OutcomeRolledBack:
		lines[0] = fmt.Sprintf("orch: release %d of stack %s was rolled back: %s",
			s.Release, s.Stack, term.Line(a.Reason))
	case a != nil:
		lines = append(lines, "  "+a.Failure+": "+term.Line(a.Reason))
	case s.Outcome == api.OutcomeSuperseded, s.Outcome == api.OutcomeStopped, s.Outcome == api.OutcomeRemoved:
		if s.Release == 0 { // Pins or WatchStart has judged only the tasks
			return head + " " + why
		}
		return fmt.Sprintf("orch: release %d of stack %s did not complete: %s", s.Release, s.Stack, why)
	case why != "":
		lines = append(lines, fmt.Sprintf("  release %d: %s", s.Release, why))
	}
	for _, svc := range s.Services {
		if svc.Converged {
			continue
		}
		switch {
		case s.Outcome != api.OutcomeRolledBack:
			state := stateText(svc)
			if svc.Since != nil && svc.State != api.OutcomeRolledBack {
				state += " for " + cli.Ago(svc.Since)
			}
			line := fmt.Sprintf("  %s: %s, %d of %d ready", svc.Name, state, svc.Ready, svc.Want)
			lines = append(lines, withReason(line, verdict.OwnReason(s, svc)))
		case svc.Ready < svc.Want:
			lines = append(lines, fmt.Sprintf("  %s: %d of %d ready", svc.Name, svc.Ready, svc.Want))
		}
	}
	if a != nil {
		lines = append(lines, AftermathLines(a)...)
	}
	return strings.Join(lines, "\n")
}

// withReason appends a reason, if there is one.
func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + term.Line(reason)
}
