package manage

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// moveOptions are the flags of `orch volume move`.
type moveOptions struct {
	node, output        string
	maxStop             cli.MaxStop
	cancel, detach, yes bool
	force               bool
}

func volumeMove() *cobra.Command {
	o := &moveOptions{}
	cmd := &cobra.Command{
		Use: "move STACK/VOLUME [NODE]", Short: "Move a volume to another node, with the tasks that use it",
		Long: `Move a volume to a node, or to one that the cluster chooses. The tasks that
mount it move with it, and so do their other volumes. On a terminal, orch shows
what would move and asks for confirmation.

The data is copied while the tasks run. Then they are stopped, the last changes
are copied, and they start on the new node. If anything fails before that start,
they run again where they were. The old copy goes to the trash.

If the tasks are expected to be stopped for longer than --max-stop, the move
waits and says so. Run the command again with a higher limit to let it continue.
It also waits while a service that sets min_available, or has a volume with
replica = True, can't spare the tasks. --force stops them anyway.

The cluster carries the move out, so Ctrl-C only stops watching it. The same
command follows it again. Exits with 0 if the volume was moved, and with 1 if
the move failed, was cancelled or was refused.`,
		Example: "  orch volume move shop/data n2\n  orch volume move shop/data n2 --max-stop 2m\n" +
			"  orch volume move shop/data --cancel",
		Args: o.check,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		if o.cancel {
			return cancelOperation(cmd, client, &api.VolumeRequest{Volume: args[0], Node: o.node}, o.output)
		}
		return o.move(cmd, client, &api.MoveVolumeRequest{
			Volume: args[0], From: o.node, To: strings.Join(args[1:], ""), MaxStop: o.maxStop.Duration, Force: o.force,
		})
	})
	cmd.Flags().StringVar(&o.node, "node", "", "move the copy on this `node`, if several nodes have one")
	cmd.Flags().Var(&o.maxStop, "max-stop", "longest `time` that the tasks may be stopped (default 20s)")
	cmd.Flags().BoolVar(&o.force, "force", false, "stop the tasks even below min_available, or on a sick node")
	cmd.Flags().BoolVar(&o.cancel, "cancel", false, "cancel the volume's move or import; the data stays where it is")
	cmd.Flags().BoolVarP(&o.detach, "detach", "d", false, "start the move and don't wait for it")
	cmd.Flags().StringVarP(&o.output, "output", "o", "text", "text, or json for one event per line")
	cli.YesFlag(cmd, &o.yes)
	return cmd
}

// check is the cobra.PositionalArgs of the command.
func (o *moveOptions) check(cmd *cobra.Command, args []string) error {
	if err := volumeAndOptional(cmd, args); err != nil {
		return err
	}
	if o.cancel && o.maxStop.Duration != nil {
		return cli.Exit(2, "orch: --cancel and --max-stop can't be combined")
	}
	return cli.CheckOutput(o.output, "text", "json")
}

func (o *moveOptions) move(cmd *cobra.Command, client clients.Cluster, request *api.MoveVolumeRequest) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	plan, err := clients.Call(ctx, client.PlanVolumeMove, request)
	if err != nil {
		return err
	}
	question := func() (string, error) { return moveQuestion(plan), nil }
	if err := cli.ConfirmInteractive(cmd, o.yes, question); err != nil {
		return err
	}
	move, err := render.StartVolumeMove(cmd, client, request, plan, o.output)
	switch {
	case err != nil || move.Operation == "":
		return err
	case !o.detach:
		return render.FollowVolumeOperation(cmd, client, move.Operation, o.output)
	case o.output == "text":
		fmt.Fprintf(out, "`orch volume move %s %s%s` follows the move.\n", request.Volume, move.To, nodeFlag(o.node))
	}
	return nil
}

// moveQuestion returns the question before a move, or "" if the move is in progress or done already.
func moveQuestion(m *api.VolumeMove) string {
	if m.Operation != "" || m.From == m.To {
		return ""
	}
	text := fmt.Sprintf("From %s to %s:\n", m.From, m.To)
	for _, v := range m.Volumes {
		text += "  volume " + render.SizedVolumes(v) + "\n"
	}
	for _, slot := range m.Slots {
		text += "  task " + slot + "\n"
	}
	for _, row := range m.Displaced {
		text += fmt.Sprintf("The unused copy of %s on %s goes to the trash.\n", row.Id, m.To)
	}
	if m.Warning != "" {
		text += "Warning: " + m.Warning + ".\n"
	}
	if len(m.Slots) > 0 {
		text += "Tasks keep running during the copy, and are stopped briefly at its end.\n"
	}
	return text + "Start the move?"
}

// cancelOperation cancels the operation on a volume, whatever its kind.
func cancelOperation(cmd *cobra.Command, client clients.Cluster, request *api.VolumeRequest, output string) error {
	r, err := clients.Call(cmd.Context(), client.CancelVolumeOperation, request)
	if err != nil {
		return err
	}
	if output == "json" {
		render.PrintEvent(cmd.OutOrStdout(), api.OutcomeCancelled, r)
		return nil
	}
	for _, v := range r.Volumes {
		if v.InTrash() {
			continue
		}
		switch {
		case volumeop.Of(v.Operation).Restores: // the volume may be new, or on a node that is lost
			fmt.Fprintf(cmd.OutOrStdout(), "Cancelled the %s of %s: no data was replaced.\n",
				volumeop.Of(v.Operation).Noun, v.Id)
		default:
			fmt.Fprintf(cmd.OutOrStdout(), "Cancelled the %s of %s: its data stays on %s.\n",
				volumeop.Of(v.Operation).Noun, v.Id, v.NodeName)
		}
	}
	return nil
}

// nodeFlag returns " --node NODE" for a command in a hint, or "" without a node.
func nodeFlag(node string) string {
	if node == "" {
		return ""
	}
	return " --node " + node
}
