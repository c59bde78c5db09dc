package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/verdict"
	"orch/internal/prose"
	"orch/internal/span"
)

// portsTimeout is how long the check of a converged stack's ports may take as a whole.
const portsTimeout = 15 * time.Second

// WaitsForAbsentNodes reports whether a command keeps waiting for absent nodes. Only an explicit --timeout does that.
func WaitsForAbsentNodes(cmd *cobra.Command) bool { return cmd.Flags().Changed("timeout") }

// GoalOf returns a goal as a command waits for it.
func GoalOf(cmd *cobra.Command, goal verdict.StackGoal) verdict.StackGoal {
	if WaitsForAbsentNodes(cmd) {
		return goal
	}
	return verdict.GiveUpOnAbsentNodes(goal)
}

// Timeout limits how long a command waits for a stack.
type Timeout struct {
	Duration time.Duration // 0: no limit
	// ExcludesStops leaves out the time in which the stack waits for tasks that are within their stop_grace.
	ExcludesStops bool
}

// TimeoutOf returns the timeout of a command with the flag --timeout. An explicit one is a limit on the clock, which a
// script may rely on. The default only serves to give up on a stack that is stuck.
func TimeoutOf(cmd *cobra.Command, d time.Duration) Timeout {
	return Timeout{Duration: d, ExcludesStops: !cmd.Flags().Changed("timeout")}
}

func (t Timeout) isPaused(s verdict.Standing, now time.Time) bool {
	return t.ExcludesStops && slices.ContainsFunc(s.Services, func(svc verdict.ServiceStanding) bool {
		return svc.Result != verdict.GoalMet && now.Before(svc.Status.StoppingUntil.AsTime())
	})
}

// timeoutError is the error of a WatchStack that has run out of time. It also counts as wait.ErrTimeout.
type timeoutError struct{ error }

func (e timeoutError) Unwrap() []error { return []error{e.error, wait.ErrTimeout} }

// WatchStack prints the progress of a stack, or of one of its releases (0: the newest), until it has met a goal. It
// returns an error with the reasons if the goal has failed, or isn't met within the timeout.
func WatchStack(
	ctx context.Context, client clients.Cluster, stack string, release uint64, goal verdict.StackGoal,
	timeout Timeout, p *Progress,
) error {
	request := &api.WatchStackRequest{Stack: stack, Release: release}
	statuses := wait.Stream(clients.BindStream(client.WatchStack, request))
	var judged verdict.Standing
	last, err := wait.Until(ctx, wait.Config[verdict.Standing]{
		Source: func(ctx context.Context, emit func(verdict.Standing) bool) error {
			return statuses(ctx, func(s *api.StackStatus) bool { return emit(verdict.Standing{Stack: s}) })
		},
		Judge: func(observed verdict.Standing, now time.Time) verdict.Standing {
			judged = goal(judged, observed.Stack, now)
			return judged
		},
		Goal:     func(s verdict.Standing) bool { return s.Result != verdict.GoalPending },
		Timeout:  timeout.Duration,
		IsPaused: timeout.isPaused,
		Show: func(s verdict.Standing) {
			if release > 0 && s.Stack.Release > release {
				p.printHandOver(release, s.Stack.Release)
				release = s.Stack.Release
			}
			p.offer(s.Stack)
			p.status(s)
		},
		Refresh: p.refresh,
	})
	switch {
	case errors.Is(err, wait.ErrTimeout):
		return timeoutError{p.reportTimeout(stack, last, timeout.Duration)}
	case err != nil && ctx.Err() != nil:
		return interrupted(stack, cmp.Or(release, awaitedRelease(last)), p.Ephemeral)
	case err != nil:
		return err
	case last.Result == verdict.GoalFailed:
		p.printFailed(last.Stack)
		text := failureText(last, "orch: stack "+stack+" did not converge:")
		if len(last.AbsentNodes) > 0 {
			text += "\n" + absentNodesText(last)
		}
		return cli.Exit(1, text)
	}
	ctx, cancel := context.WithTimeout(ctx, portsTimeout)
	defer cancel()
	p.endpoint = publishedEndpoint(ctx, client)
	checkPorts(ctx, client, last.Stack)
	p.printConverged(last)
	return nil
}

// absentNodesText returns what a command has achieved before it gave up on absent nodes.
func absentNodesText(s verdict.Standing) string {
	return fmt.Sprintf("%s, but %s.\nThe cluster keeps waiting: `orch doctor` says what you can do.",
		achievement(s), term.Line(strings.Join(s.AbsentNodes, ", and ")))
}

func achievement(s verdict.Standing) string {
	switch {
	case s.TasksOnly:
		return "The change is saved"
	case s.Stack.Outcome == api.OutcomeSucceeded:
		return fmt.Sprintf("Release %d has succeeded", s.Stack.Release)
	case s.Stack.Outcome == "": // a command only gives up on a release in progress if that is a rollback
		return "The rollback has begun"
	}
	return fmt.Sprintf("Release %d has ended", s.Stack.Release)
}

// awaitedRelease returns the number of the release that a standing is about, or 0.
func awaitedRelease(s verdict.Standing) uint64 {
	if s.TasksOnly {
		return 0
	}
	return s.Stack.GetRelease()
}

// reportTimeout returns the error for a stack that has not converged in time. last is zero if no status has arrived.
func (p *Progress) reportTimeout(stack string, last verdict.Standing, timeout time.Duration) error {
	if last.Stack == nil {
		return fmt.Errorf("the cluster reported nothing about stack %s within %s",
			stack, span.Format(max(timeout, wait.FirstStatusTimeout)))
	}
	p.printFailed(last.Stack)
	text := failureText(last, fmt.Sprintf("orch: stack %s did not converge within %s:", stack, span.Format(timeout)))
	if queued := queuedText(last); queued != "" {
		text += "\n" + queued
	}
	if !p.Ephemeral {
		text += "\n" + followText(last)
	}
	return cli.Exit(1, text)
}

// followText returns how to follow a release that this command no longer waits for.
func followText(standing verdict.Standing) string {
	s := standing.Stack
	if standing.TasksOnly {
		return fmt.Sprintf("The cluster keeps trying: `orch ps %s` shows the tasks", s.Stack)
	}
	if s.Outcome == api.OutcomeSucceeded {
		return fmt.Sprintf("Release %d has succeeded, and the cluster keeps trying: `orch ps %s` shows the tasks",
			s.Release, s.Stack)
	}
	text := fmt.Sprintf("Release %d continues in the cluster: `orch ps %s` shows its tasks", s.Release, s.Stack)
	for _, svc := range s.Services {
		if svc.Rollout != nil && svc.Rollout.Outcome == "" {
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

// failureText returns why a goal has failed or isn't met. head starts the list of its services' reasons.
func failureText(standing verdict.Standing, head string) string {
	if standing.TasksOnly {
		return tasksFailureText(standing, head)
	}
	s := standing.Stack
	lines, a := []string{head}, verdict.AftermathOf(s)
	switch why := ResultText(s.Reason); {
	case a != nil && s.Outcome == api.OutcomeRolledBack:
		return rolledBackText(standing, a)
	case a != nil:
		lines = append(lines, "  "+a.Failure+": "+term.Line(a.Reason))
	case s.Outcome == api.OutcomeSuperseded, s.Outcome == api.OutcomeStopped, s.Outcome == api.OutcomeRemoved:
		return fmt.Sprintf("orch: release %d of stack %s did not complete: %s", s.Release, s.Stack, why)
	case why != "":
		lines = append(lines, fmt.Sprintf("  release %d: %s", s.Release, why))
	}
	lines = append(lines, unmetServiceLines(standing)...)
	if a != nil {
		lines = append(lines, AftermathLines(a)...)
	}
	return strings.Join(lines, "\n")
}

// tasksFailureText is failureText for a goal that isn't about a release.
func tasksFailureText(s verdict.Standing, head string) string {
	if s.Stack.Stopped || s.Stack.Removed {
		return head + " " + s.Reason
	}
	lines := []string{head}
	if s.Reason != "" {
		lines = append(lines, "  "+s.Reason)
	}
	return strings.Join(append(lines, unmetServiceLines(s)...), "\n")
}

// rolledBackText is failureText for a release that was rolled back.
func rolledBackText(standing verdict.Standing, a *verdict.Aftermath) string {
	s := standing.Stack
	lines := []string{
		fmt.Sprintf("orch: release %d of stack %s was rolled back: %s", s.Release, s.Stack, term.Line(a.Reason)),
	}
	for _, svc := range standing.Services {
		if svc.Result != verdict.GoalMet && svc.LacksTasks() {
			lines = append(lines, fmt.Sprintf("  %s: %s", svc.Status.Name, readyOfWanted(svc.Status)))
		}
	}
	lines = append(lines, AftermathLines(a)...)
	if names := standing.MayRecover(); len(names) > 0 {
		lines = append(lines, fmt.Sprintf("The rollback has only just ended, so %s may still recover: "+
			"check with `orch status %s`.", prose.FirstFew(names), s.Stack))
	}
	return strings.Join(lines, "\n")
}

// unmetServiceLines returns a line for each service that hasn't met the goal.
func unmetServiceLines(s verdict.Standing) (lines []string) {
	for _, svc := range s.Services {
		if svc.Result == verdict.GoalMet {
			continue
		}
		state := stateText(svc)
		if svc.Since != nil && svc.Activity != api.OutcomeRolledBack {
			state += " for " + cli.Ago(svc.Since)
		}
		line := fmt.Sprintf("  %s: %s, %s", svc.Status.Name, state, readyOfWanted(svc.Status))
		lines = append(lines, withReason(line, svc.Reason))
	}
	return lines
}

func readyOfWanted(s *api.ServiceStatus) string {
	return fmt.Sprintf("%d of %d ready", s.Ready, s.Want)
}

// withReason appends a reason, if there is one.
func withReason(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + term.Line(reason)
}
