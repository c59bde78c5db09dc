package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func volumeAbandon() *cobra.Command {
	var replicas bool
	cmd := copyChange{
		method:   clients.Cluster.AbandonVolume,
		hasForce: true,
		question: func(rows []*api.Volume, describe func(*api.Volume) string) (text string) {
			for _, row := range rows {
				text += "This gives up the data of " + describe(row) + ".\n"
			}
			if rows[0].Kind == api.VolumeManaged { // orch backs up no other kind
				text += "If it has a backup, `orch volume recover " + rows[0].Id + "` restores that instead.\n"
			}
			return text + "Its tasks will start on an empty volume. Abandon it?"
		},
		result: abandonedResult,
	}.command(&cobra.Command{
		Use: "abandon STACK/VOLUME", Short: "Give up lost data, so that tasks start on an empty volume",
		Long: `A task waits while its data is missing, or on a node that is down or removed. If
the data is lost for good, abandon it: the task then starts on a new, empty
volume. To restore a backup instead, run ` + "`orch volume recover`" + `, or for an
exported file, ` + "`orch volume import`" + `.

With --replicas and --node instead of a volume, it abandons all lost volumes of
that node that are declared with replica = True. Their services fill them again.
Without --force, a replica is only abandoned if another one is ready, and if its
node has been down for 2 minutes. If one is refused, the exit code is 1.

Asks for confirmation; without a terminal, it needs --yes.`,
		Example: "  orch volume abandon shop/data\n  orch volume abandon --replicas --node n2",
	})
	cmd.Flags().BoolVar(&replicas, "replicas", false, "abandon all lost replicas on --node")
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case !replicas:
			return volumeArg(cmd, args)
		case len(args) > 0 || cmd.Flags().Changed("generation") || cmd.Flag("node").Value.String() == "":
			return cli.Exit(2, "orch: --replicas takes a node and no volume: write --replicas --node NODE")
		}
		return nil
	}
	abandonOne := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if replicas {
			return clients.WithCluster(abandonReplicas)(cmd, args)
		}
		return abandonOne(cmd, args)
	}
	return cmd
}

func abandonedResult(row *api.Volume) string {
	return fmt.Sprintf("Volume %s on %s is abandoned: its tasks start on an empty one.", row.Id, row.NodeName)
}

// abandonReplicas gives up the lost replicas of a node. It keeps those that the cluster refuses, and then fails, so
// that one stack's trouble doesn't hold up the repair of another.
func abandonReplicas(cmd *cobra.Command, client clients.Cluster, _ []string) error {
	node := cmd.Flag("node").Value.String()
	isSet := func(flag string) bool { return cmd.Flag(flag).Value.String() == "true" }
	list, err := clients.Call(cmd.Context(), client.ListVolumes, &api.ListVolumesRequest{})
	if err != nil {
		return err
	}
	if err := checkNodeIsKnown(cmd.Context(), client, list.Volumes, node); err != nil {
		return err
	}
	lost := slices.DeleteFunc(list.Volumes, func(v *api.VolumeStatus) bool {
		return !v.Replica || !isLostOn(v, node)
	})
	if len(lost) == 0 {
		return fmt.Errorf("node %q has no lost volume with replica = True; `orch volume ls` shows the volumes", node)
	}
	ctx := cmd.Context()
	var chosen []*api.VolumeStatus
	var refusals []string
	question, result := "", "Their services will fill empty volumes from their other replicas."
	for _, v := range lost {
		// The first dry run has no force, so that the question only warns of --force if a replica needs it.
		err := abandonCopy(ctx, client, v.Row, abandonOptions{dryRun: true})
		if err != nil && isSet("force") {
			err = abandonCopy(ctx, client, v.Row, abandonOptions{force: true, dryRun: true})
			result = "With --force, their tasks start on empty volumes even if no other replica can fill them."
		}
		if err != nil {
			refusals = append(refusals, "orch: "+clients.Explain(err))
			continue
		}
		chosen = append(chosen, v)
		question += "This gives up the data of " + describeCopy(v.Row, nil) + ".\n"
	}
	if len(chosen) > 0 {
		if err := cli.Confirm(cmd, isSet("yes"), question+result+" Abandon them?"); err != nil {
			return err
		}
	}
	for _, v := range chosen {
		if err := abandonCopy(ctx, client, v.Row, abandonOptions{force: isSet("force")}); err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), abandonedResult(v.Row))
	}
	if len(refusals) > 0 {
		return cli.Exit(1, strings.Join(refusals, "\n"))
	}
	return nil
}

// isLostOn reports whether a volume is missing or out of reach on the node with a name or an id.
func isLostOn(v *api.VolumeStatus, node string) bool {
	return isOnNode(v, node) &&
		slices.Contains([]string{api.VolumeUnreachable, api.VolumeStranded, api.VolumeMissing}, v.Condition)
}

// isOnNode reports whether a copy is on the node with a name or id.
func isOnNode(v *api.VolumeStatus, node string) bool {
	return v.Node == node || v.Row.GetNodeId() == node
}

type abandonOptions struct{ force, dryRun bool }

func abandonCopy(ctx context.Context, client clients.Cluster, row *api.Volume, o abandonOptions) error {
	_, err := clients.Call(ctx, client.AbandonVolume, &api.VolumeRequest{
		Volume: row.Id, Node: row.NodeId, Generation: &row.Generation, Force: o.force, DryRun: o.dryRun,
	})
	return err
}
