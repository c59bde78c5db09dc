package cluster

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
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
are none and their replacements have started. It warns about a service that then
lacks tasks. ` + "`orch node activate`" + ` makes the node schedulable again.

Tasks with volumes on the node stay there by default. --volumes moves the node's
volumes and their tasks to other nodes, one after the other, as
` + "`orch volume move`" + ` does. If it is interrupted, run it again to continue. Without
it, orch names the volumes that hold up the drain, and --wait fails at once.
A copy that nothing uses doesn't hold it up, and stays if it can't be moved.

--stop is for a reboot: it stops the tasks that can't leave the node, because of
their volumes or because no other node fits, and ` + "`orch node activate`" + ` starts
them again. A task only stops once its service can spare it (min_available), so
the drain of the next node waits until this one's replicas are ready again. With
--wait, it also waits until the node has removed unused containers and networks.

In a cluster of several nodes, the command also names the sites that go down
with the node, and the data that only it has.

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
	var services []string
	if o.wait {
		var err error
		services, err = servicesOn(ctx, client, args[0]) // first, as their tasks may be gone at once
		if err != nil {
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
	if !o.volumes { // otherwise the sites leave with their data
		noteNodeRisk(cmd, client, node)
	}
	switch {
	case o.stop && !node.DrainStops: // an older engine ignores the field
		return fmt.Errorf("node %s is draining, but the cluster is too old for --stop: run `orch upgrade`", node.Name)
	case o.volumes:
		err = o.moveVolumesOff(cmd, client, node)
		noteNodeRisk(cmd, client, node) // whatever could not move
	case !node.DrainStops:
		err = reportVolumesLeft(cmd, client, node, o.wait)
	}
	switch {
	case err != nil:
		return err
	case o.wait:
		return waitDrained(cmd, client, node, services, o.timeout)
	}
	return cli.Report(cmd, nil, "Node %s is draining: `orch node ps %[1]s` lists the remaining tasks.", node.Name)
}

// noteNodeRisk says what still depends on a node. It writes to stderr, because scripts may read stdout.
func noteNodeRisk(cmd *cobra.Command, client clients.Cluster, node *api.Node) {
	for _, r := range clients.NodeRisks(cmd.Context(), client, "").GetRisks() {
		if r.Node == node.Name {
			render.PrintNodeRisk(cmd.ErrOrStderr(), r)
		}
	}
}
