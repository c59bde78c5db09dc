package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/verdict"
)

// StopStacks stops every stack, and waits until its tasks have ended. The timeout (0: none) is for all of them.
func StopStacks(ctx context.Context, client clients.Cluster, timeout time.Duration, progress io.Writer) error {
	list, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	for _, s := range list.Stacks {
		if s.Stopped || s.Removed {
			continue
		}
		stop := &api.SetStackRequest{Name: s.Stack, Action: api.StackStop}
		if _, err := clients.Call(ctx, client.SetStack, stop); err != nil {
			return err
		}
	}
	start := time.Now()
	for _, s := range list.Stacks {
		if err := AwaitStopped(ctx, client, s.Stack, wait.Remaining(timeout, start), progress); err != nil {
			return err
		}
	}
	return nil
}

// AwaitStopped waits until all tasks of a stack that was stopped or removed have ended, or for a timeout (0: none).
func AwaitStopped(
	ctx context.Context, client clients.Cluster, stack string, timeout time.Duration, progress io.Writer,
) error {
	last, err := wait.Until(ctx, wait.Config[*api.StackStatus]{
		Source:  wait.Stream(clients.BindStream(client.WatchStack, &api.WatchStackRequest{Stack: stack})),
		Goal:    isStopOver,
		Timeout: timeout,
		Refresh: wait.Lines(progress, func(s *api.StackStatus) string {
			return withReason("Waiting for stack "+stack+" to stop", whyStopping(s))
		}),
	})
	switch {
	case connect.CodeOf(err) == connect.CodeNotFound:
		return nil // its removal is complete
	case errors.Is(err, wait.ErrTimeout):
		text := withReason("stack "+stack+" has not stopped in time", whyStopping(last))
		return fmt.Errorf("%s; `orch ps %s` shows its tasks", text, stack)
	case err != nil:
		return err
	case isMeantToRun(last):
		return fmt.Errorf("stack %s was started again while it was stopping: `orch audit` shows by whom", stack)
	}
	return nil
}

// isStopOver reports whether a stack has stopped, or another command has started it again.
func isStopOver(s *api.StackStatus) bool {
	return isMeantToRun(s) || verdict.OfStack(s).Change.State == api.ChangeNone
}

func isMeantToRun(s *api.StackStatus) bool { return !s.Stopped && !s.Removed }

// whyStopping returns what the stop of a stack waits for, or "". s may be nil.
func whyStopping(s *api.StackStatus) string { return verdict.Describe(verdict.OfStack(s).Change.Cause) }
