package manage

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func volumeRm() *cobra.Command {
	var node string
	var yes bool
	cmd := &cobra.Command{
		Use: "rm STACK/VOLUME", Short: "Move a volume that nothing uses to the trash", Args: volumeArg,
		Long: `Move a volume to the trash, on every node that has it or on one. Its data is
deleted after 48 hours; until then, ` + "`orch volume undelete`" + ` restores it. Refused
while a service declares the volume. Asks for confirmation; without a terminal,
it needs --yes.

orch never deletes a host folder or an external volume: it only stops keeping
track of it.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		id, where := args[0], "every node that has it"
		if node != "" {
			where = "node " + node
		}
		hasTrash, err := render.RecordsVolumes(cmd.Context(), client)
		if err != nil {
			return err
		}
		question := fmt.Sprintf("Remove volume %s on %s?", id, where)
		if !hasTrash {
			question = fmt.Sprintf("Delete volume %s and its data on %s? This cluster has no trash yet.", id, where)
		}
		if err := cli.Confirm(cmd, yes, question); err != nil {
			return err
		}
		request := &api.RemoveVolumeRequest{Volume: id, Node: node}
		r, err := clients.Call(cmd.Context(), client.RemoveVolume, request)
		if err != nil {
			return err
		}
		printRemoved(cmd.OutOrStdout(), request, r, undeleteAdvice(cmd.Context(), client, request))
		return nil
	})
	cmd.Flags().StringVar(&node, "node", "", "only on this `node`")
	cli.YesFlag(cmd, &yes)
	return cmd
}

// undeleteAdvice says how to restore a volume that a request has just removed.
func undeleteAdvice(ctx context.Context, client clients.Cluster, request *api.RemoveVolumeRequest) string {
	trash, _ := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Trash: true}) // older engines have none
	times := map[time.Time]bool{}
	for _, v := range trash.GetVolumes() {
		isNamed := v.Id == request.Volume && (request.Node == "" || isOnNode(v, request.Node))
		isCandidate := !v.Row.GetTrash().GetPurge() && v.Row.GetTrash().GetSnapshot() == nil
		if isNamed && isCandidate {
			times[v.Row.GetTrash().GetAt().AsTime()] = true
		}
	}
	// An undelete never guesses between versions of the data, such as the one that a move has left behind.
	if len(times) > 1 {
		return "`orch volume ls --trash` lists it beside its earlier copies, and `orch volume undelete` restores the " +
			"one that --node and --generation name"
	}
	return "`orch volume undelete " + request.Volume + nodeFlag(request.Node) + "` restores it"
}

// printRemoved prints what has become of a removed volume on each of its nodes.
func printRemoved(out io.Writer, request *api.RemoveVolumeRequest, r *api.RemoveVolumeResponse, advice string) {
	deleted := r.Deleted
	trashed := slices.DeleteFunc(slices.Clone(r.Nodes), func(node string) bool {
		return slices.Contains(r.Deleted, node) || slices.Contains(r.Forgotten, node)
	})
	if r.Until == nil { // older engines delete at once, and only name the nodes
		deleted, trashed = append(deleted, trashed...), nil
	}
	if len(trashed) > 0 {
		fmt.Fprintf(out, "Volume %s on %s is in the trash %s: %s.\n",
			request.Volume, strings.Join(trashed, ", "), untilText(r.Until), advice)
	}
	if len(deleted) > 0 {
		fmt.Fprintf(out, "Deleted volume %s on %s.\n", request.Volume, strings.Join(deleted, ", "))
	}
	if len(r.Forgotten) > 0 {
		fmt.Fprintf(out, "Volume %s is no longer tracked on %s; nothing was deleted there.\n",
			request.Volume, strings.Join(r.Forgotten, ", "))
	}
}

func volumeUndelete() *cobra.Command {
	cmd := copyChange{
		method: clients.Cluster.UndeleteVolume,
		waits:  true,
		question: func(rows []*api.Volume, describe func(*api.Volume) string) string {
			if len(rows) == 1 {
				return ""
			}
			return fmt.Sprintf("Tasks will restart on the data in %s.\n%s%sRestore it?",
				describe(rows[0]), replacedText(rows[1:], describe), render.PausesText(render.UndeletePauses(rows)))
		},
		result: undeletedResult,
		notes:  render.UndeleteNotes,
	}.command(&cobra.Command{
		Use: "undelete STACK | STACK/VOLUME", Short: "Restore a volume from the trash",
		Long: `Restore a copy that ` + "`orch volume ls --trash`" + ` lists: a volume that was removed,
or its data from before a move, an import or a restore. Volumes that were
replaced together come back together. With a stack, it reverses the last of
those operations, and running it again reverses that.

A restore can be reversed as soon as it has switched to the new data, even while
its tasks aren't ready. The services that it has stopped are stopped again.

If the volume has other data by now, that goes to the trash instead, and its
tasks restart on the restored copy. In that case orch asks for confirmation;
without a terminal, it needs --yes. It then waits up to two minutes for the new
tasks, and warns if they aren't ready.`,
		Example: "  orch volume undelete shop\n  orch volume undelete shop/data --node n1 --generation 2",
	})
	cmd.Args = orStack(volumeArg)
	return cmd
}

// undeletedResult returns what an undelete has done with a copy.
func undeletedResult(row *api.Volume) string {
	if row.InTrash() {
		return replacedResult(row)
	}
	return fmt.Sprintf("Restored volume %s on %s.", row.Id, row.NodeName)
}

func volumePurge() *cobra.Command {
	return copyChange{
		method: clients.Cluster.PurgeVolume,
		question: func(rows []*api.Volume, describe func(*api.Volume) string) (text string) {
			for _, row := range rows {
				text += "This deletes " + describe(row) + ".\n"
			}
			return text + "It can't be undone. Delete the data?"
		},
		result: func(row *api.Volume) string {
			return fmt.Sprintf("Permanently deleting the copy of %s in the trash on %s.", row.Id, row.NodeName)
		},
	}.command(&cobra.Command{
		Use: "purge STACK/VOLUME", Short: "Permanently delete a volume from the trash",
		Long: `Delete a copy that ` + "`orch volume ls --trash`" + ` lists before its time is up, to
free its space. This can't be undone, and only admins may do it. Asks for
confirmation; without a terminal, it needs --yes.`,
	})
}

// untilText returns how long something stays in the trash, in this machine's time zone. until may be nil.
func untilText(until *timestamppb.Timestamp) string {
	if until == nil {
		return "until it is purged"
	}
	return "until " + until.AsTime().Local().Format(toTheMinute)
}

// toTheMinute is the layout of times in the trash.
const toTheMinute = "2006-01-02 15:04"
