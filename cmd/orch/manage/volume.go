package manage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
)

func volumeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "volume", Short: "List, move, restore and remove volumes",
		Long: `Volumes are declared in playbooks (` + "`orch doc volume`" + `) and created on the node of
the first task that mounts them. They are kept when their service or stack is
removed, unless they are declared with on_remove = "delete".

The cluster records where each volume is, and its tasks run there. If the data
is missing, they wait instead of starting on an empty volume. Data that is
removed or replaced stays in the trash for 48 hours.`,
	}
	cmd.AddCommand(volumeLs(), volumeInspect(), volumeRm(), volumeUndelete(), volumePurge())
	cmd.AddCommand(volumeMove(), volumeAdopt(), volumeAbandon(), volumeExport(), volumeImport())
	cmd.AddCommand(volumeRestore(), volumeRecover(), volumeRename())
	return cmd
}

func fetchVolumes(
	ctx context.Context, client clients.Cluster, request *api.ListVolumesRequest,
) ([]*api.VolumeStatus, error) {
	r, err := clients.Call(ctx, client.ListVolumes, request)
	if err != nil {
		return nil, err
	}
	for _, node := range slices.Sorted(maps.Keys(r.Silent)) {
		fmt.Fprintf(term.To(os.Stderr), "orch: node %s is not responding (%s): the list of its volumes "+
			"may be incomplete\n", node, r.Silent[node])
	}
	return r.Volumes, nil
}

func volumeLs() *cobra.Command {
	var trash bool
	cmd := &cobra.Command{
		Use: "ls [STACK]", Short: "List volumes, their nodes and what uses them", Args: cli.UpTo(1),
		Long: `List each copy of a volume with its node, its size and its state. If tasks can't
use a volume, WHY says what is wrong and which command resolves it. A host
folder that tasks write to is listed by its stack and path: shop//srv/data.
A copy is "unused" if no service or job uses it, or would at its next start.

--trash lists removed and replaced copies instead, with the reason and the time
until which ` + "`orch volume undelete`" + ` can restore them. The snapshots that
rollouts have taken are there, too.`,
	}
	cmd.Flags().BoolVar(&trash, "trash", false, "list the trash instead")
	fetch := func(ctx context.Context, client clients.Cluster, args []string) ([]*api.VolumeStatus, error) {
		if trash {
			if err := render.RequireVolumeRows(ctx, client, "--trash"); err != nil {
				return nil, err
			}
		}
		request := &api.ListVolumesRequest{Stack: strings.Join(args, ""), Trash: trash, Sizes: true}
		return fetchVolumes(ctx, client, request)
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.VolumeStatus) *cli.Table {
		if trash {
			return trashTable(all)
		}
		return volumeTable(all)
	})
}

func volumeTable(all []*api.VolumeStatus) *cli.Table {
	t := &cli.Table{Header: []string{"VOLUME", "NODE", "USED BY", "SIZE", "STATE", "WHY", "RUNTIME", "PLACE"}, Wide: 6}
	for _, v := range all {
		state, why := render.VolumeState(v)
		if why == "" && v.RenamedTo != "" {
			why = "stored as " + v.Id
		}
		t.Add(cmp.Or(v.RenamedTo, v.Id), v.Node, strings.Join(v.Slots, " "), render.VolumeSize(v), state, why,
			v.Runtime, v.Place)
	}
	return t
}

func trashTable(all []*api.VolumeStatus) *cli.Table {
	t := &cli.Table{Wide: 6, Header: []string{
		"VOLUME", "NODE", "GENERATION", "SIZE", "UNTIL", "WHY", "FOR", "BY", "RUNTIME", "PLACE",
	}}
	for _, v := range all {
		trash := v.Row.GetTrash()
		until, why := render.TrashState(v.Row)
		if v.Note != "" {
			why = v.Note + "; " + why
		}
		t.Add(v.Id, v.Node, fmt.Sprint(v.Row.GetGeneration()), render.VolumeSize(v), until, why,
			cli.Ago(trash.GetAt()), trash.GetBy(), v.Runtime, v.Place)
	}
	return t
}

func volumeInspect() *cobra.Command {
	return &cobra.Command{
		Use: "inspect STACK/VOLUME", Short: "Print where a volume is and what uses it, as JSON", Args: volumeArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			all, err := fetchVolumes(cmd.Context(), client, &api.ListVolumesRequest{Sizes: true})
			if err != nil {
				return err
			}
			all = slices.DeleteFunc(all, func(v *api.VolumeStatus) bool {
				return v.Id != args[0] && v.RenamedTo != args[0]
			})
			if len(all) == 0 {
				return fmt.Errorf("there is no volume %q; `orch volume ls` lists them", args[0])
			}
			return cli.PrintMessages(cmd, all)
		}),
	}
}

// volumeArg accepts one argument, STACK/VOLUME.
var volumeArg = cli.IDArg("volume", "shop/data")

// orStack returns a check that also accepts the name of a stack as the only argument.
func orStack(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 && api.IsStackName(args[0]) {
			return nil
		}
		return check(cmd, args)
	}
}
