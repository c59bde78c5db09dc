package web

import (
	"context"
	"fmt"
	"net/url"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

var rolloutActions = map[string]action{"signal": signalRollout}

// signalRollout sends a signal to a service's newest rollout. The API can't name a rollout or a step, so the fields
// "rollout" and "step", if given, are compared with the current status first.
func signalRollout(ctx context.Context, c clients.Cluster, f url.Values) (string, error) {
	service, signal := f.Get("service"), f.Get("signal")
	if f.Has("rollout") {
		now, err := newestRollout(ctx, c, service)
		switch {
		case err != nil:
			return "", err
		case now.GetRollout().GetId() != f.Get("rollout"):
			return "", fmt.Errorf("nothing was sent: %s has a newer rollout than the page showed", service)
		case f.Has("step") && f.Get("step") != rolloutPosition(now.Rollout):
			return "", fmt.Errorf("nothing was sent: the rollout of %s has left the step that the page showed", service)
		}
	}
	_, err := clients.Call(ctx, c.SignalRollout, &api.SignalRolloutRequest{Service: service, Signal: signal})
	return fmt.Sprintf("The rollout of %s received the signal %q.", service, signal), err
}

// rolloutPosition identifies the step that a rollout is at. A strategy may wait for the same signal several times.
func rolloutPosition(r *api.Rollout) string {
	return fmt.Sprintf("%d.%d", r.Generation, len(r.Journal))
}

// newestRollout returns the status of a service's newest rollout.
func newestRollout(ctx context.Context, c clients.Cluster, service string) (*api.RolloutStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	stream, err := c.WatchRollout(ctx, connect.NewRequest(&api.WatchRolloutRequest{Service: service}))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	if stream.Receive() {
		return stream.Msg(), nil
	}
	if err := stream.Err(); err != nil {
		return nil, err
	}
	return nil, connect.NewError(connect.CodeNotFound, fmt.Errorf("service %q was removed", service))
}
