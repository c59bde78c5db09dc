package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

// copyMethod is a method of the cluster that changes one copy of a volume.
type copyMethod func(
	clients.Cluster, context.Context, *connect.Request[api.VolumeRequest],
) (*connect.Response[api.VolumeResponse], error)

// copyChange is what a command does with one copy of a volume.
type copyChange struct {
	method copyMethod
	// question returns what to ask about the rows of a dry run, or "" if nothing is at stake. For adopt and undelete,
	// the first row is the chosen copy, and the others are those that it affects.
	question func(rows []*api.Volume, describe func(*api.Volume) string) string
	// result returns what to print about a row that was changed, or "".
	result func(row *api.Volume) string
	// notes, if set, returns the lines that follow the results of all changed rows.
	notes func(rows []*api.Volume) []string
	// hasOnly adds the flag --only.
	hasOnly bool
	// hasForce adds the flag --force.
	hasForce bool
	// waits makes the command wait for the tasks that it restarts.
	waits bool
}

// command completes a command that makes the change, after a dry run and a question.
func (c copyChange) command(cmd *cobra.Command) *cobra.Command {
	request := &api.VolumeRequest{}
	var generation uint64
	var yes bool
	cmd.Args = volumeArg
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request.Volume = args[0]
		if cmd.Flags().Changed("generation") {
			request.Generation = &generation
		}
		var shownWarning string
		if !yes {
			var err error
			if shownWarning, err = c.confirm(cmd, client, request); err != nil {
				return err
			}
		}
		r, err := c.method(client, cmd.Context(), connect.NewRequest(request))
		if err != nil {
			return err
		}
		fmt.Fprint(cmd.OutOrStdout(), reversalLine(r.Msg))
		for _, row := range r.Msg.Volumes {
			if line := c.result(row); line != "" {
				fmt.Fprintln(cmd.OutOrStdout(), line)
			}
		}
		if c.notes != nil {
			for _, line := range c.notes(r.Msg.Volumes) {
				fmt.Fprintln(cmd.OutOrStdout(), line)
			}
		}
		for _, row := range r.Msg.Forgotten {
			fmt.Fprintf(cmd.OutOrStdout(), "Volume %s is no longer tracked on %s; nothing was deleted there.\n",
				row.Id, row.NodeName)
		}
		if len(r.Msg.Volumes)+len(r.Msg.Forgotten) == 0 {
			fmt.Fprintln(cmd.OutOrStdout(), "Nothing had to be changed.")
		}
		if r.Msg.Warning != shownWarning {
			fmt.Fprint(cmd.ErrOrStderr(), warningLine(r.Msg.Warning))
		}
		if c.waits {
			return awaitRestart(cmd, client, r.Msg.Volumes)
		}
		return nil
	})
	cmd.Flags().StringVar(&request.Node, "node", "", "the copy on this `node`, if there are several")
	cmd.Flags().Uint64Var(&generation, "generation", 0, "the copy with this `number`, if a node has several")
	if c.hasOnly {
		cmd.Flags().BoolVar(&request.Only, "only", false, "also replace the copies that other replicas use")
	}
	if c.hasForce {
		cmd.Flags().BoolVar(&request.Force, "force", false, "abandon a replica even if that is unsafe")
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

// confirm asks about the result of a dry run, if anything is at stake. It returns the warning in its question, or "".
func (c copyChange) confirm(
	cmd *cobra.Command, client clients.Cluster, request *api.VolumeRequest,
) (shownWarning string, err error) {
	dryRun := proto.CloneOf(request)
	dryRun.DryRun = true
	r, err := c.method(client, cmd.Context(), connect.NewRequest(dryRun))
	if err != nil {
		return "", err
	}
	rows := slices.Concat(r.Msg.Volumes, r.Msg.Forgotten)
	if len(rows) == 0 {
		return "", nil
	}
	var known []*api.VolumeStatus
	for _, trash := range []bool{false, true} {
		list := &api.ListVolumesRequest{Stack: rows[0].Stack(), Trash: trash, Sizes: true}
		r, err := clients.Call(cmd.Context(), client.ListVolumes, list)
		if err == nil {
			known = append(known, r.Volumes...)
		} else if connect.CodeOf(err) != connect.CodeNotFound {
			return "", err
		}
	}
	if question := c.question(rows, func(row *api.Volume) string { return describeCopy(row, known) }); question != "" {
		shownWarning = r.Msg.Warning
		if err := cli.Confirm(cmd, false, warningLine(shownWarning)+reversalLine(r.Msg)+question); err != nil {
			return "", err
		}
	}
	// The question may have been open for long, and the same request may mean other copies by now.
	if r, err = c.method(client, cmd.Context(), connect.NewRequest(dryRun)); err != nil {
		return "", err
	}
	if !slices.EqualFunc(rows, slices.Concat(r.Msg.Volumes, r.Msg.Forgotten), isSameCopy) {
		return "", fmt.Errorf("the copies of volume %q have changed meanwhile, so nothing was done: run the "+
			"command again", request.Volume)
	}
	return shownWarning, nil
}

// reversalLine returns the line about the operation that an undelete reverses, or "".
func reversalLine(r *api.VolumeResponse) string {
	if r.Reverses == "" {
		return ""
	}
	return r.Reverses + "\n"
}

func warningLine(warning string) string {
	if warning == "" {
		return ""
	}
	return "Warning: " + warning + ".\n"
}

func isSameCopy(a, b *api.Volume) bool {
	isSamePlace := a.Key() == b.Key() && a.NodeId == b.NodeId
	return isSamePlace && a.Generation == b.Generation && a.InTrash() == b.InTrash()
}

// describeCopy returns what operators recognize a copy by: "shop/data on n1 (generation 2, 1.5 GiB, orch-2_shop_data)".
func describeCopy(row *api.Volume, known []*api.VolumeStatus) string {
	var details []string
	if row.Generation > 0 {
		details = append(details, fmt.Sprint("generation ", row.Generation))
	}
	for _, v := range known {
		if v.Row.Key() == row.Key() && v.Row.NodeId == row.NodeId {
			details = append(details, render.VolumeSize(v), v.Place)
			if trash := v.Row.GetTrash(); trash.GetOperation() != "" && trash.Snapshot == nil {
				details = append(details, "replaced at "+trash.At.AsTime().Local().Format(time.DateTime+" MST"))
			}
		}
	}
	text := row.Id + " on " + row.NodeName
	details = slices.DeleteFunc(details, func(s string) bool { return s == "" })
	if len(details) > 0 {
		text += " (" + strings.Join(details, ", ") + ")"
	}
	return text
}

// replacedText returns a line for each copy that gives way to another one.
func replacedText(rows []*api.Volume, describe func(*api.Volume) string) (text string) {
	for _, row := range rows {
		if row.InTrash() {
			text += "It replaces " + describe(row) + ", which goes to the trash.\n"
		} else {
			text += "This also affects " + describe(row) + ".\n"
		}
	}
	return text
}

// replacedResult returns the line about a copy that has given way to another one.
func replacedResult(row *api.Volume) string {
	return fmt.Sprintf("The copy of %s that was in use on %s is in the trash %s. Tasks that used it will now "+
		"restart: `orch ps` shows when they are ready.", row.Id, row.NodeName, untilText(row.Trash.Until))
}
