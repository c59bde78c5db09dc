package manage

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

// restoreOptions are the flags of `orch volume restore` and `orch volume recover`.
type restoreOptions struct {
	recovers                       bool
	isSecondPlan                   bool // the first one has overestimated an archive
	at                             cli.Moment
	backup, node, from, as, output string
	cancel, detach, yes            bool
	printedWarnings                []string
}

func volumeRestore() *cobra.Command {
	o := &restoreOptions{}
	cmd := o.command(&cobra.Command{
		Use: "restore STACK | STACK/VOLUME", Short: "Replace the data of a stack or a volume with backups",
		Long: `Replace a volume's data with its newest backup, or with an older one. With a
stack, all of its volumes get matching backups, and its tasks stop once. orch
shows the backups and how much time is lost, and asks for confirmation; without
a terminal, it needs --yes.

With a stack and --at, a database that has an archive is replayed to that
second, and the other volumes get the backups that fit it best. orch stops and
starts the stack's applications itself, unless the plan says that the archive
lacks that time. Without --at, or with a volume, the database gets its own
backup. Restoring a stack never takes its archive back.

A time is in this machine's zone, unless it ends with UTC or an offset.

The backup is read into a new copy while the tasks run. Then they restart on it,
and the old data goes to the trash: ` + "`orch volume undelete`" + ` brings it back. With
--as, another volume gets the data, and this one stays as it is. That volume
doesn't have to be declared yet.

A dump is loaded by the service that mounts the volume that gets it, with that
service's image, environment and secrets. To fill a new volume before anything
starts on it, deploy it with ` + "`orch deploy --no-start`" + ` first.

The cluster carries the restore out, so Ctrl-C only stops watching it. The same
command follows it again. Exits with 0 once the tasks it stopped serve again.`,
		Example: `  orch volume restore shop
  orch volume restore shop --at 2h
  orch volume restore shop --at "2026-03-02 14:02:59 UTC"
  orch volume restore shop/data --backup 4f2a91c0 --as shop/copy`,
	})
	cmd.Flags().StringVar(&o.as, "as", "", "fill this other `volume` instead, such as shop/copy")
	return cmd
}

func volumeRecover() *cobra.Command {
	return (&restoreOptions{recovers: true}).command(&cobra.Command{
		Use:   "recover --from NODE | STACK/VOLUME",
		Short: "Bring back volumes from their backups when their node is gone for good",
		Long: `Bring back a volume whose node is gone for good, or whose data is missing, from
its newest backup that matches the other lost volumes of its stack. Its tasks
and their other volumes come back with it, on one node. orch shows how much time
is lost, and asks for confirmation; without a terminal, it needs --yes.

A database that has an archive is replayed from it before any client connects:
up to the archive's last commit, or up to --at. With --backup, it gets that
backup instead.

With --from and no volume, it recovers all volumes of that node, and has
replicas filled from their peers, for which it waits until the node has been
down for two minutes. If one can't come back, the exit code is 1.

orch doesn't wait for the tasks on the lost node, so make sure that its host is
off. If the node returns before the backup has been read, the recovery fails and
nothing is lost. If it returns later, it stops its tasks, and its data stays in
the trash until you purge it.

The volume of a global service comes back on a node with the old node's name.

The cluster carries the recovery out, so Ctrl-C only stops watching it. The same
command follows it again. Exits with 0 once the volume's tasks serve again.`,
		Example: "  orch volume recover --from n2\n  orch volume recover shop/data --node n3",
	})
}

// command adds to a command what both have in common.
func (o *restoreOptions) command(cmd *cobra.Command) *cobra.Command {
	cmd.Args, cmd.RunE = o.check, clients.WithCluster(o.run)
	f := cmd.Flags()
	f.Var(&o.at, "at", "go back to this `time`: 2h (ago), 15:04 or 2006-01-02T15:04:05")
	f.StringVar(&o.backup, "backup", "", "use the backup with this `id`, as in orch backup ls or restic snapshots")
	f.StringVar(&o.node, "node", "", "put the data on this `node`")
	f.StringVar(&o.from, "from", "", "use the backups of this `copy`, a node or a slot, if there are several")
	f.BoolVar(&o.cancel, "cancel", false, "cancel it; the volume stays as it is")
	f.BoolVarP(&o.detach, "detach", "d", false, "start it and don't wait for it")
	f.StringVarP(&o.output, "output", "o", "text", "text, or json for one event per line")
	cli.YesFlag(cmd, &o.yes)
	return cmd
}

// check is the cobra.PositionalArgs of the commands.
func (o *restoreOptions) check(cmd *cobra.Command, args []string) error {
	if err := o.checkSubject(cmd, args); err != nil {
		return err
	}
	if err := needValues(cmd, "backup", "as", "from", "node"); err != nil {
		return err
	}
	switch {
	case o.backup != "" && !o.at.IsZero():
		return cli.Exit(2, "orch: --at and --backup can't be combined")
	case slices.Contains(args, o.as):
		return cli.Exit(2, "orch: --as needs another volume than "+o.as)
	case o.as != "":
		if err := volumeArg(cmd, []string{o.as}); err != nil {
			return err
		}
	}
	return cli.CheckOutput(o.output, "text", "json")
}

// checkSubject checks what is to come back: a volume, a stack for a restore, or a whole node for a recovery.
func (o *restoreOptions) checkSubject(cmd *cobra.Command, args []string) error {
	if !o.recovers {
		return orStack(volumeArg)(cmd, args)
	}
	isWholeNode := len(args) == 0 && o.from != ""
	needsVolume := o.backup != "" || o.cancel
	if isWholeNode && !needsVolume {
		return nil
	}
	return volumeArg(cmd, args)
}

func (o *restoreOptions) run(cmd *cobra.Command, client clients.Cluster, args []string) error {
	if err := render.RequireVolumeRows(cmd.Context(), client, "`"+cmd.CommandPath()+"`"); err != nil {
		return err
	}
	switch {
	case o.cancel:
		return cancelOperation(cmd, client, &api.VolumeRequest{Volume: cmp.Or(o.as, args[0]), Node: o.node}, o.output)
	case len(args) == 0:
		return o.recoverNode(cmd, client)
	}
	return o.restore(cmd, client, args[0])
}

// restore plans, confirms and follows the restore or the recovery of one volume or stack.
func (o *restoreOptions) restore(cmd *cobra.Command, client clients.Cluster, volume string) error {
	request := &api.RestoreVolumeRequest{
		Volume: volume, From: o.from, At: o.at.Timestamp(), Backup: o.backup, Node: o.node, As: o.as,
		Recover: o.recovers,
	}
	plan, err := clients.Call(cmd.Context(), client.PlanVolumeRestore, request)
	if err != nil {
		return err
	}
	o.printPlans(cmd, plan)
	if plan.Move.Operation == "" { // otherwise it is in progress, and the command only follows it
		ids := cli.Texts(plan.Volumes, (*api.RestoredVolume).GetId)
		verb := "Restore "
		if o.recovers {
			verb = "Recover "
		}
		if err := cli.Confirm(cmd, o.yes, verb+strings.Join(slices.Compact(ids), ", ")+"?"); err != nil {
			return err
		}
	}
	if !api.IsStackName(request.Volume) { // a stack's volumes may be on several nodes
		request.Node = plan.Move.To
	}
	restore, err := startPlan(cmd.Context(), client, request, plan)
	if err != nil {
		return err
	}
	return o.follow(cmd, client, restore)
}

func (o *restoreOptions) printPlans(cmd *cobra.Command, plans ...*api.VolumeRestore) {
	fmt.Fprint(o.planOutput(cmd), render.RestorePlan(plans...))
	for _, plan := range plans {
		o.printedWarnings = append(o.printedWarnings, plan.Warnings...)
	}
}

// planOutput returns where the text for people goes.
func (o *restoreOptions) planOutput(cmd *cobra.Command) io.Writer {
	if o.output == "json" {
		return cmd.ErrOrStderr()
	}
	return cmd.OutOrStdout()
}

// startPlan starts a request with exactly the data that its plan has shown, unless it is in progress already.
func startPlan(
	ctx context.Context, client clients.Cluster, request *api.RestoreVolumeRequest, plan *api.VolumeRestore,
) (*api.VolumeRestore, error) {
	if plan.Move.Operation != "" {
		return plan, nil
	}
	// A newer backup may have ended while the question was open, and the operator has only agreed to these.
	for _, v := range plan.Volumes {
		request.Expected = append(request.Expected, v.Backup.GetId())
	}
	return clients.Call(ctx, client.RestoreVolume, request)
}

// follow prints the progress of a restore until its tasks serve, unless the operator has detached.
func (o *restoreOptions) follow(cmd *cobra.Command, client clients.Cluster, restore *api.VolumeRestore) error {
	out, isText := cmd.OutOrStdout(), o.output == "text"
	if !isText {
		render.PrintEvent(out, cmd.Name(), restore)
	}
	if o.detach {
		if isText {
			fmt.Fprintln(out, "It has started: `orch volume ls` shows its state.")
		}
		return nil
	}
	if err := render.FollowVolumeOperation(cmd, client, restore.Move.Operation, o.output); err != nil {
		row := rowThatFellShort(cmd.Context(), client, restore)
		if row == nil || o.isSecondPlan || o.backup != "" { // that backup belongs to another volume
			return err
		}
		fmt.Fprintln(o.planOutput(cmd), render.FallenShortText(row))
		second := *o
		second.isSecondPlan = true
		return second.restore(cmd, client, row.Id)
	}
	if isText {
		o.printResult(cmd.Context(), client, out, restore)
	}
	return render.AwaitRestoredTasks(cmd.Context(), client, restore, cmd.ErrOrStderr())
}

// rowThatFellShort returns a row of a failed recovery for which render.HasFallenShort holds, or nil.
func rowThatFellShort(ctx context.Context, client clients.Cluster, failed *api.VolumeRestore) *api.Volume {
	if !render.HasReplay(failed) {
		return nil
	}
	list, _ := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{}) // the caller has a better error
	for _, v := range list.GetVolumes() {
		if op := v.Row.GetOperation(); op.GetId() == failed.Move.Operation && render.HasFallenShort(op) {
			return v.Row
		}
	}
	return nil
}

// printResult recalls the warnings of a finished recovery or replay, and says how to undo a finished restore.
func (o *restoreOptions) printResult(
	ctx context.Context, client clients.Cluster, out io.Writer, restore *api.VolumeRestore,
) {
	if o.recovers || render.HasReplay(restore) { // with --yes, the plan has scrolled by unread
		o.remindOfWarnings(out, restore.Warnings)
	}
	if !render.ReplacesData(restore) || hasReplacedMissingData(ctx, client, restore) {
		return
	}
	what := "it"
	if restore.Move.Volumes[0].Row.Operation.GetOfStack() {
		what = "all of it"
	}
	fmt.Fprintf(out, "The old data is in the trash: `%s` brings %s back.\n", render.UndeleteCommand(restore), what)
}

// remindOfWarnings refers to the warnings that were printed already, and prints those that have come up since.
func (o *restoreOptions) remindOfWarnings(out io.Writer, warnings []string) {
	wasPrinted := func(warning string) bool { return slices.Contains(o.printedWarnings, warning) }
	if slices.ContainsFunc(warnings, wasPrinted) {
		fmt.Fprintln(out, "See the warnings above.")
	}
	for _, warning := range warnings {
		if !wasPrinted(warning) {
			fmt.Fprint(out, render.RestoreWarning(warning))
			o.printedWarnings = append(o.printedWarnings, warning)
		}
	}
}

// hasReplacedMissingData reports whether the data of a copy that a restore has put into the trash is gone. The plan
// doesn't show that if the node has only noticed it since.
func hasReplacedMissingData(ctx context.Context, client clients.Cluster, restore *api.VolumeRestore) bool {
	trash, err := clients.Call(ctx, client.ListVolumes, &api.ListVolumesRequest{Trash: true})
	return err == nil && slices.ContainsFunc(trash.Volumes, func(v *api.VolumeStatus) bool {
		return v.Row.GetTrash().GetOperation() == restore.Move.Operation && v.Row.GetMissing()
	})
}
