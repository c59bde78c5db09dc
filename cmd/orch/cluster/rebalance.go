package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func rebalanceCommand() *cobra.Command {
	var dryRun bool
	var output string
	cmd := &cobra.Command{
		Use: "rebalance [STACK]", Short: "Spread tasks evenly over the nodes", Args: cli.UpTo(1),
		Long: `Move tasks from full nodes to empty ones, for example after a node has come
back. Each task is first replaced, then stopped, one task per service at a time.
Tasks with local volumes don't move. By itself, orch only spreads the replicas
of a service that are all on one node.

The command doesn't wait for the moves. A task keeps serving where it is while
it can't move, as when its network has no free address. That isn't reported as
a problem: run the command again with --dry-run to see the reason.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.RebalanceRequest{DryRun: dryRun, Stack: strings.Join(args, "")}
		r, err := clients.Call(cmd.Context(), client.Rebalance, request)
		if err != nil {
			return err
		}
		for _, id := range slices.Sorted(maps.Keys(r.Skipped)) {
			fmt.Fprintf(cmd.ErrOrStderr(), "Skipped %s: %s.\n", id, r.Skipped[id])
		}
		switch {
		case output == "json":
			return cli.PrintMessages(cmd, r.Moves)
		case len(r.Moves) == 0 && len(r.Skipped) > 0:
			return cli.Report(cmd, nil, "Nothing to move now: try again once the reasons for skipping are gone.")
		case len(r.Moves) == 0:
			return cli.Report(cmd, nil, "Nothing to move: the tasks are spread as well as they can be.")
		}
		t := &cli.Table{Header: []string{"TASK", "FROM", "TO", "WHY"}}
		for _, m := range r.Moves {
			t.Add(m.TaskId, m.From, m.To, m.Reason)
		}
		return t.Print(cmd, output)
	})
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would move")
	cli.OutputFlag(cmd, &output)
	return cmd
}
