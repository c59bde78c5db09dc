package deploy

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/membership/datadir"
)

func downCommand() *cobra.Command {
	var yes bool
	var timeout time.Duration
	cmd := &cobra.Command{
		Use:   "down",
		Short: "Stop a cluster of only this machine, with all its tasks",
		Long: `Stop the tasks of all stacks, then the cluster that runs on this machine.
Releases, secrets and volumes are kept: ` + "`orch run`" + ` starts the cluster again with
them. If the cluster was killed, it is restarted once to stop the tasks it left
behind. If no cluster runs, the command does nothing and succeeds. Asks for
confirmation on a terminal, unless the cluster was killed.

The command returns once the containers and networks are removed and the proxy
has ended. If the tasks don't stop in time, the cluster keeps running.

To stop one stack, as ` + "`docker compose down`" + ` does, use ` + "`orch stack stop`" + `. In a
cluster of several nodes, the command is refused: ` + "`orch node drain --stop`" + ` stops
the tasks of one node.`,
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error { return down(cmd, yes, timeout) },
	}
	cli.YesFlag(cmd, &yes)
	cmd.Flags().DurationVar(&timeout, "timeout", 0, "give up if tasks still run after this `time` (default: no limit)")
	return cmd
}

// down stops all stacks of this machine's cluster, and then its daemon.
func down(cmd *cobra.Command, yes bool, timeout time.Duration) error {
	ctx := cmd.Context()
	name, err := clients.CurrentContext()
	if err != nil {
		return err
	}
	if name != "" {
		return fmt.Errorf("`orch down` stops the cluster of this machine, and context %q is in use: "+
			"run `orch context use local` first, or `orch stack stop` to stop a stack there", name)
	}
	client, host, err := clients.ConnectLocal(ctx)
	if errors.Is(err, clients.ErrDaemonDied) {
		return downKilled(cmd)
	}
	if errors.Is(err, clients.ErrNoCluster) {
		return downStopped(cmd)
	}
	if err != nil {
		return err
	}
	if host.Role == api.RoleAgent {
		return fmt.Errorf("`orch down` only stops a cluster of one machine, and this host is a worker of cluster %q: "+
			"to stop its tasks, run `orch node drain %s --stop` on an engine", host.ClusterName, host.Name)
	}
	nodes, err := clients.Call(ctx, client.ListNodes, &api.ListNodesRequest{})
	if err != nil {
		return err
	}
	if n := len(nodes.Nodes); n > 1 {
		return fmt.Errorf("`orch down` only stops a cluster of one machine, and this cluster has %d nodes: "+
			"`orch node drain %s --stop` stops this host's tasks, and `orch stack stop` stops a stack", n, host.Name)
	}
	question := func() (string, error) { return stopQuestion(ctx, client) }
	if err := cli.ConfirmInteractive(cmd, yes, question); err != nil {
		return err
	}
	if err := render.StopStacks(ctx, client, timeout, cmd.ErrOrStderr()); err != nil {
		return err
	}
	for _, n := range nodes.Nodes {
		if err := render.AwaitCleanup(ctx, client, n, 0, cmd.ErrOrStderr()); err != nil {
			return err
		}
	}
	if err := local.StopDaemon(ctx, int(host.Pid)); err != nil {
		return err
	}
	if _, _, err := clients.ConnectLocal(ctx); errors.Is(err, clients.ErrDaemonDied) {
		return downKilled(cmd) // it has exited before its tasks were cleaned up
	}
	return cli.Report(cmd, endProxy(), stoppedText)
}

// endProxy ends the proxy of this machine. The daemon of a cluster that other hosts can join leaves it running, because
// it may serve their tasks.
func endProxy() error {
	dir, err := clients.DataDir()
	if err != nil {
		return err
	}
	f, err := datadir.Open(dir)
	if err != nil && clients.IsDaemonRunning(dir) {
		return nil // a supervisor has started another daemon, which needs the proxy
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := local.EndProxy(f); err != nil {
		return fmt.Errorf("the cluster is stopped, but its proxy is still running: %w", err)
	}
	return nil
}

const stoppedText = "The cluster on this machine is stopped; its releases, secrets and volumes are kept."

// downStopped succeeds, as there is nothing to stop. It names the data folder, because each user has another one.
func downStopped(cmd *cobra.Command) error {
	dir, err := clients.DataDir()
	if err != nil {
		return err
	}
	if _, err := os.ReadDir(dir); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("cannot check whether a cluster runs on this machine: %w", err)
	}
	return cli.Report(cmd, nil, "Nothing to stop: no cluster runs on this machine with the data folder %s.", dir)
}

// downKilled stops the tasks that a killed cluster left behind.
func downKilled(cmd *cobra.Command) error {
	host, err := local.Start(cmd.Context(), local.Options{Alone: true})
	if err != nil {
		return err
	}
	defer host.Close()
	return cli.Report(cmd, host.StopAll(cmd), stoppedText)
}

// stopQuestion returns the question before the cluster of this machine is stopped, or "" if no task runs.
func stopQuestion(ctx context.Context, client clients.Cluster) (string, error) {
	r, err := clients.Call(ctx, client.ListTasks, &api.ListTasksRequest{})
	if err != nil || len(r.Tasks) == 0 {
		return "", err
	}
	var stacks []string
	for _, t := range r.Tasks {
		if stack, _, _ := strings.Cut(t.Id, "/"); !slices.Contains(stacks, stack) {
			stacks = append(stacks, stack)
		}
	}
	slices.Sort(stacks)
	return fmt.Sprintf("Stop %s of %s %s, and the cluster on this machine?",
		cli.Counted(len(r.Tasks), "task"), cli.Plural(len(stacks), "stack"), strings.Join(stacks, ", ")), nil
}
