package render

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/internal/span"
	"orch/internal/wake"
)

const (
	// cleanupTimeout is how long a node may take to remove containers and networks after its tasks have ended.
	cleanupTimeout  = 2 * time.Minute
	cleanupInterval = 50 * time.Millisecond
	// blindCleanupDelay is the time that a node gets for its cleanup if it is too old to report it.
	blindCleanupDelay = 5 * time.Second
)

// cleanupStatus is the result of asking a node about its cleanup.
type cleanupStatus struct {
	left *api.NodeCleanup
	err  error
}

// AwaitCleanup waits until a node has removed the containers and networks that it no longer needs, for at most
// cleanupTimeout or a shorter timeout (0: none). If the node can't do that or can't report it, that is only a warning,
// because a broken node is a common reason to drain or stop it.
func AwaitCleanup(
	ctx context.Context, client clients.Cluster, n *api.Node, timeout time.Duration, progress io.Writer,
) error {
	timeout = wait.AtMost(timeout, cleanupTimeout)
	last, err := wait.Until(ctx, wait.Config[cleanupStatus]{
		Source: wait.Poll(cleanupInterval, func(ctx context.Context) cleanupStatus {
			r, err := clients.Call(ctx, client.GetNodeCleanup, &api.GetNodeCleanupRequest{Node: n.Id})
			return cleanupStatus{r.GetCleanup(), err}
		}),
		Goal:    cleanupStatus.isFinal,
		Timeout: timeout,
		Refresh: wait.Lines(progress, func(s cleanupStatus) string {
			return withReason("Waiting for node "+n.Name+" to clean up", s.pending())
		}),
	})
	switch {
	case errors.Is(err, wait.ErrTimeout):
		text := withReason("node "+n.Name+" has not finished cleaning up in time", last.pending())
		return errors.New(text + "; run the command again to keep waiting")
	case err != nil:
		return err
	case connect.CodeOf(last.err) == connect.CodeUnimplemented:
		delay := min(blindCleanupDelay, timeout)
		fmt.Fprintf(progress, "Warning: the cluster's version of orch can't report when node %s has removed its "+
			"containers and networks. Waiting %s for that instead.\n", n.Name, span.Format(delay.Round(time.Second)))
		wake.Sleep(ctx, delay)
		return ctx.Err()
	case last.err != nil:
		fmt.Fprintf(progress, "Warning: containers and networks may remain on %s: %s\n",
			n.Name, term.Line(last.pending()))
	}
	return nil
}

// isFinal reports whether the node has finished, or asking again won't help.
func (s cleanupStatus) isFinal() bool {
	switch connect.CodeOf(s.err) {
	case connect.CodeUnimplemented, connect.CodeFailedPrecondition, connect.CodeNotFound:
		return true
	default:
		return s.pending() == ""
	}
}

// pending returns what there is to wait for, or "".
func (s cleanupStatus) pending() string {
	switch tasks := s.left.GetTasks(); {
	case s.err != nil:
		return clients.Explain(s.err)
	case len(tasks) > 0:
		return "it is removing " + cli.Counted(len(tasks), "task")
	case s.left.GetNetworks():
		return "it is removing unused networks"
	}
	return ""
}
