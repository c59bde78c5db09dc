package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/volume/drain"
	"orch/internal/span"
)

const drainInterval = 200 * time.Millisecond

// servicesOn returns the ids of the services that have tasks on a node.
func servicesOn(ctx context.Context, client clients.Cluster, node string) (ids []string, err error) {
	r, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Node: node})
	for _, t := range r.GetTasks() {
		ids = append(ids, t.ServiceId)
	}
	return ids, err
}

// waitDrained waits until no task runs on a node, and the services that had tasks there have started new ones.
func waitDrained(
	cmd *cobra.Command, client clients.Cluster, n *api.Node, services []string, timeout time.Duration,
) error {
	ctx, start := cmd.Context(), time.Now()
	if err := awaitNoTasks(cmd, client, n, timeout); err != nil {
		return err
	}
	timeout = max(timeout, wait.Once)
	// A reboot follows. Docker 20.10 may not start again if it was stopped while it removed a network.
	if n.DrainStops {
		if err := render.AwaitCleanup(ctx, client, n, wait.Remaining(timeout, start), cmd.ErrOrStderr()); err != nil {
			return err
		}
	}
	// A task may have had to stop before its replacement could start, as on a network without a free address.
	err := render.AwaitServices(ctx, client, services, wait.Remaining(timeout, start), cmd.ErrOrStderr())
	return cli.Report(cmd, err, "Node %s is drained.", n.Name)
}

// drainStatus is how far the tasks have left a node.
type drainStatus struct {
	pending string // what is left there, or why that is unknown; "": nothing
	stuck   error  // why waiting can't help
}

// awaitNoTasks waits until no task runs on a node. It prints the remaining tasks whenever they change.
func awaitNoTasks(cmd *cobra.Command, client clients.Cluster, n *api.Node, timeout time.Duration) error {
	observe := func(ctx context.Context) drainStatus { return observeDrain(ctx, client, n) }
	last, err := wait.Until(cmd.Context(), wait.Config[drainStatus]{
		Source:  wait.Poll(drainInterval, observe),
		Goal:    func(s drainStatus) bool { return s.pending == "" || s.stuck != nil },
		Timeout: max(timeout, wait.Once), // for a drain, 0 doesn't mean forever
		Show: wait.Lines(cmd.OutOrStdout(), func(s drainStatus) string {
			if s.pending == "" {
				return ""
			}
			return "Node " + n.Name + ": " + s.pending
		}),
	})
	if !errors.Is(err, wait.ErrTimeout) {
		return cmp.Or(err, last.stuck)
	}
	text := cmp.Or(last.pending, "the cluster has not answered")
	if !n.DrainStops {
		text += "\n`orch node drain " + n.Name + " --stop` stops the tasks that can't leave the node."
	}
	return cli.Exit(1, fmt.Sprintf("orch: node %s is not drained after %s: %s", n.Name, span.Format(timeout), text))
}

func observeDrain(ctx context.Context, client clients.Cluster, n *api.Node) drainStatus {
	left, err := remainingOn(ctx, client, n)
	if err != nil {
		return drainStatus{pending: clients.Explain(err)}
	}
	mayBeStuck := n.DrainStops || n.Status == api.NodeDown
	if left != "" && mayBeStuck {
		// The waits of tasks only arrive as text, so the engine has to say whether one of them is final.
		_, err := clients.Call(ctx, client.GetNodeCleanup, &api.GetNodeCleanupRequest{Node: n.Id})
		if connect.CodeOf(err) == connect.CodeAborted {
			return drainStatus{stuck: err}
		}
	}
	return drainStatus{pending: left}
}

// remainingOn returns the tasks that are left on a node, or else the sleeping services; "" if there are none.
func remainingOn(ctx context.Context, client clients.Cluster, n *api.Node) (string, error) {
	tasks, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{Consoles: true})
	if err != nil {
		return "", err
	}
	if text := remainingTasks(tasks, n.Name); text != "" {
		return text, nil
	}
	if n.DrainStops {
		return "", nil // with --stop, sleeping services don't hold up the drain
	}
	stacks, err := clients.Call(ctx, client.ListStacks, &api.ListStacksRequest{})
	if err != nil {
		return "", err
	}
	if ids := drain.Sleepers(stacks.Stacks, n.Name); len(ids) > 0 {
		return "asleep, and no other node fits: " + strings.Join(ids, ", "), nil
	}
	return "", nil
}

// maxRemaining is how many remaining tasks are named.
const maxRemaining = 5

// remainingTasks returns how many tasks run on a node, and what the first of them wait for; "" if there are none.
func remainingTasks(r *api.ListTasksResponse, node string) string {
	var remaining []*api.Task
	waits := map[string]string{} // reasons by slot
	for _, t := range r.Tasks {
		if r.NodeNames[t.NodeId] == node || t.NodeId == node {
			remaining = append(remaining, t)
		}
		// The reason of a task that has a node says more than that of its replacement, which has none yet.
		if t.Wait != nil && (t.NodeId != "" || waits[t.SlotId] == "") {
			waits[t.SlotId] = term.Line(t.Wait.Reason)
		}
	}
	if len(remaining) == 0 {
		return ""
	}
	slices.SortFunc(remaining, func(a, b *api.Task) int { return cli.CompareIDs(a.Id, b.Id) })
	text := fmt.Sprintf("%d left", len(remaining))
	for i, t := range remaining {
		if i == maxRemaining {
			text += " …"
			break
		}
		text += ", " + t.Id
		if waits[t.SlotId] != "" {
			text += " (" + waits[t.SlotId] + ")"
		}
	}
	return text
}
