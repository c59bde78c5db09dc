package clients

import (
	"context"

	"connectrpc.com/connect"

	"orch/engine/api"
)

// StopStacks stops every stack and waits until its tasks have ended.
func StopStacks(ctx context.Context, client Cluster) error {
	list, err := Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return err
	}
	for _, s := range list.Stacks {
		if s.Stopped || s.Removed {
			continue
		}
		stop := &api.SetStackRequest{Name: s.Stack, Action: api.StackStop}
		if _, err := Call(ctx, client.SetStack, stop); err != nil {
			return err
		}
	}
	for _, s := range list.Stacks {
		if err := WaitStackStopped(ctx, client, s.Stack); err != nil {
			return err
		}
	}
	return nil
}

// WaitStackStopped waits until all tasks of a stack that was stopped or removed have ended.
func WaitStackStopped(ctx context.Context, client Cluster, stack string) error {
	stream, err := client.WatchStack(ctx, connect.NewRequest(&api.WatchStackRequest{Stack: stack}))
	if err != nil {
		return err
	}
	defer stream.Close()
	for stream.Receive() {
		if stream.Msg().Converged {
			return nil
		}
	}
	if connect.CodeOf(stream.Err()) == connect.CodeNotFound {
		return nil
	}
	return stream.Err()
}
