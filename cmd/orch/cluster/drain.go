package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/engine/volume/drain"
	"orch/internal/span"
)

// drainOptions are the flags of `orch node drain`.
type drainOptions struct {
	wait, volumes bool
	stop, force   bool
	timeout       time.Duration
	maxStop       cli.MaxStop
}

func nodeDrain() *cobra.Command {
	o := &drainOptions{}
	cmd := &cobra.Command{
		Use: "drain NODE", Short: "Move tasks off a node, except tasks pinned by volumes",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.maxStop.Duration != nil && !o.volumes:
				return cli.Exit(2, "orch: --max-stop needs --volumes")
			case o.force && !o.volumes:
				return cli.Exit(2, "orch: --force needs --volumes")
			case o.stop && o.volumes:
				return cli.Exit(2, "orch: --stop leaves the volumes on the node, and --volumes moves them: choose one")
			}
			return cli.Exactly("a node")(cmd, args)
		},
		Long: `Drain a node: no new tasks are scheduled to it, and each task that can move is
first replaced on another node, then stopped once the new task is ready, even if
it is the only replica. --wait shows the remaining tasks and returns when there
are none. ` + "`orch node activate`" + ` makes the node schedulable again.

Tasks with volumes on the node stay there by default. --volumes moves the node's
volumes and their tasks to other nodes, one after the other, as
` + "`orch volume move`" + ` does. If it is interrupted, run it again to continue. Without
it, orch names the volumes that hold up the drain, and --wait fails at once.
A copy that nothing uses doesn't hold it up, and stays if it can't be moved.

--stop is for a reboot: it stops the tasks that can't leave the node, because of
their volumes or because no other node fits, and ` + "`orch node activate`" + ` starts
them again. A task only stops once its service can spare it (min_available), so
the drain of the next node waits until this one's replicas are ready again.

Without --stop, a sleeping service counts like a task: if it can't move, it
holds up the drain and still wakes on the node.`,
		Example: "  orch node drain n1 --wait\n  orch node drain n1 --volumes --wait\n" +
			"  orch node drain n1 --stop --wait",
		RunE: clients.WithCluster(o.drain),
	}
	cmd.Flags().BoolVar(&o.wait, "wait", false, "wait until no task runs there")
	cmd.Flags().DurationVar(&o.timeout, "timeout", 10*time.Minute,
		"with --wait: give up after this `time`, not counting --volumes; the node stays drained")
	cmd.Flags().BoolVar(&o.volumes, "volumes", false, "also move the node's volumes, and wait for that")
	cmd.Flags().BoolVar(&o.stop, "stop", false, "stop the tasks that can't leave, until the node is activated")
	cmd.Flags().BoolVar(&o.force, "force", false, "with --volumes: don't wait for min_available")
	cmd.Flags().Var(&o.maxStop, "max-stop",
		"with --volumes: longest `time` that a move may stop its tasks (default 20s)")
	return cmd
}

func (o *drainOptions) drain(cmd *cobra.Command, client clients.Cluster, args []string) error {
	ctx := cmd.Context()
	if o.volumes {
		if err := render.RequireVolumeRows(ctx, client, "--volumes"); err != nil {
			return err
		}
	}
	request := &api.UpdateNodeRequest{Node: args[0], Availability: api.NodeDrain, DrainStops: o.stop}
	r, err := clients.Call(ctx, client.UpdateNode, request)
	if err != nil {
		return err
	}
	node := r.Node
	if node.DrainStops { // also after an earlier --stop
		fmt.Fprintf(cmd.OutOrStdout(), "Tasks that can't leave %s stop there until `orch node activate %[1]s`.\n",
			node.Name)
	}
	switch {
	case o.stop && !node.DrainStops: // an older engine ignores the field
		return fmt.Errorf("node %s is draining, but the cluster is too old for --stop: run `orch upgrade`", node.Name)
	case o.volumes:
		err = o.moveVolumesOff(cmd, client, node)
	case !node.DrainStops:
		err = reportVolumesLeft(cmd, client, node, o.wait)
	}
	switch {
	case err != nil:
		return err
	case o.wait:
		return waitDrained(cmd, client, node, o.timeout)
	}
	return cli.Report(cmd, nil, "Node %s is draining: `orch node ps %[1]s` lists the remaining tasks.", node.Name)
}

// waitDrained waits until no task runs on a node. It prints the remaining tasks whenever they change.
func waitDrained(cmd *cobra.Command, client clients.Cluster, n *api.Node, timeout time.Duration) error {
	node := n.Name
	ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
	defer cancel()
	last, text := "", ""
	err := cli.WaitUntil(ctx, 200*time.Millisecond, func() bool {
		left, err := remainingOn(ctx, client, n)
		switch {
		case err == nil:
			text = left
			if text == "" {
				return true
			}
		case ctx.Err() == nil: // at the timeout, the last list is more useful than the cancelled request's error
			text = clients.Explain(err)
		}
		if text != last {
			fmt.Fprintf(cmd.OutOrStdout(), "Node %s: %s\n", node, text)
			last = text
		}
		return false
	})
	switch {
	case err == nil:
		return cli.Report(cmd, nil, "Node %s is drained.", node)
	case cmd.Context().Err() != nil:
		return cmd.Context().Err()
	}
	if !n.DrainStops {
		text += "\n`orch node drain " + node + " --stop` stops the tasks that can't leave the node."
	}
	return cli.Exit(1, fmt.Sprintf("orch: node %s is not drained after %s: %s", node, span.Format(timeout), text))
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
