package manage

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/cmd/internal/term"
	"orch/engine/api"
	"orch/internal/bytesize"
)

func backupCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "backup", Short: "List, take and verify backups, and choose where they go",
		Long: `An admin adds a target, and volumes are backed up daily or as playbooks say
(` + "`orch doc backup`" + `). The cluster's own state and images go to every target;
these commands call them "cluster".

` + "`orch volume restore`" + ` restores a volume, ` + "`orch volume recover`" + ` one whose node is
gone, and ` + "`orch bootstrap --restore`" + ` the whole cluster.`,
	}
	cmd.AddCommand(backupLs(), backupRun(), backupVerify(), backupCancel(), backupRm(), backupTargetCommand())
	cmd.Args = func(_ *cobra.Command, args []string) error {
		if len(args) > 0 && (args[0] == "restore" || args[0] == "recover") {
			return cli.Exit(2, "orch: `orch volume restore` restores a volume, `orch volume recover` one whose node "+
				"is gone, and `orch bootstrap --restore` the whole cluster")
		}
		return nil
	}
	return cmd
}

// needValues refuses those of some flags that were given an empty value, as by an unset variable of the shell. Their
// default may be another backup or another node than the operator meant.
func needValues(cmd *cobra.Command, names ...string) error {
	for _, name := range names {
		if f := cmd.Flags().Lookup(name); f != nil && f.Changed && f.Value.String() == "" {
			return cli.Exit(2, "orch: --"+name+" needs a value")
		}
	}
	return nil
}

// subjectArg is a cobra.PositionalArgs that accepts one argument, STACK/VOLUME or "cluster".
func subjectArg(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && args[0] == api.ClusterSubject {
		return nil
	}
	return volumeArg(cmd, args)
}

func backupLs() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use: "ls [STACK | STACK/VOLUME | cluster]", Args: cli.UpTo(1),
		Short: "List what is backed up and how recently, or the backups of one volume",
		Long: `List each volume that is backed up, with the age of its last good backup and of
its last verified one. RECOVERY is how long that verification took, which is
about how long a restore takes. WHY says what a backup waits for and, if STATE
isn't ok, what to do. With -o wide, AFTER lists the volumes that come first.

With a volume or "cluster", list its backups instead, newest first. VERIFIED
also says "discarded" for a backup of data that you have since replaced.`,
		Example: "  orch backup ls\n  orch backup ls shop/data",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.ListBackupsRequest{Stack: strings.Join(args, "")}
		if request.Stack == api.ClusterSubject || strings.Contains(request.Stack, "/") {
			request = &api.ListBackupsRequest{Subject: request.Stack}
		}
		r, err := clients.Call(cmd.Context(), client.ListBackups, request)
		switch {
		case err != nil:
			return err
		case request.Subject != "" && output == "json":
			return cli.PrintMessages(cmd, r.Backups)
		case request.Subject != "":
			if all := r.Backups; len(all) > 0 && all[0].Subject != request.Subject {
				cmd.PrintErrf("Volume %s and these backups are stored as %s.\n", request.Subject, all[0].Subject)
			}
			return backupTable(r.Backups).Print(cmd, output)
		case output == "json":
			return cli.PrintMessages(cmd, r.Statuses)
		}
		return backupStatusTable(r.Statuses).Print(cmd, output)
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}

func backupStatusTable(all []*api.BackupStatus) *cli.Table {
	t := &cli.Table{Wide: 8, Header: []string{
		"DATA", "TARGET", "STATE", "LAST", "SIZE", "VERIFIED", "RECOVERY", "WHY", "NODE", "BACKUPS", "NEXT", "AFTER",
	}}
	for _, s := range all {
		why := backupWhy(s)
		check := s.Verified.GetCheck()
		var size, next string
		if s.Last != nil {
			size = bytesize.Short(s.Last.Size)
		}
		if s.NextAt != nil {
			next = s.NextAt.AsTime().Local().Format(toTheMinute)
		}
		t.Add(render.BackupSubject(s.Subject, s.Copy), s.Target, render.BackupState(s),
			cmp.Or(cli.Ago(s.Last.GetTakenAt()), "never"),
			size, cmp.Or(cli.Ago(s.Verified.GetTakenAt()), "never"), render.Elapsed(check.GetTook()), why,
			s.Node, fmt.Sprint(s.Count), next, strings.Join(s.After, ","))
	}
	return t
}

// backupWhy returns the column WHY: the first there is of a problem, what the backup waits for or is doing, and a note.
func backupWhy(s *api.BackupStatus) string {
	why := strings.TrimSuffix(s.Problem+"; "+s.Advice, "; ")
	if why == "" && s.WaitsFor != "" {
		why = "waiting: " + s.WaitsFor
	}
	for _, run := range s.Runs {
		if run.Open() && why == "" {
			why = render.BackupActivity(run)
		}
	}
	return cmp.Or(why, s.Note)
}

func backupTable(all []*api.Backup) *cli.Table {
	t := &cli.Table{Wide: 7, Header: []string{
		"ID", "TAKEN", "TARGET", "NODE", "SIZE", "ADDED", "VERIFIED",
		"COPY", "CONSISTENCY", "TOOK", "PAUSED", "RELEASE", "BY",
	}}
	for _, b := range all {
		verified, release := "", ""
		if b.Check.GetOk() {
			verified = "yes, in " + render.Elapsed(b.Check.Took)
		} else if b.Check != nil {
			verified, _, _ = strings.Cut("failed: "+b.Check.Error, "\n")
		}
		if b.Discarded {
			verified = strings.TrimSpace(verified + " (discarded)")
		}
		if b.Release > 0 {
			release = fmt.Sprint(b.Release)
		}
		t.Add(b.ShortID(), b.TakenAt.AsTime().Local().Format(time.DateTime), b.Target, b.NodeName,
			bytesize.Short(b.Size), bytesize.Short(b.Added), verified, b.Copy, b.Spec.GetConsistency(),
			render.Elapsed(b.Took), render.Elapsed(b.Paused), release, b.By)
	}
	return t
}

func backupRun() *cobra.Command {
	request := &api.RunBackupRequest{Kind: api.RunBackup, SkipAbsent: true}
	cmd := startBackupRuns(request, &cobra.Command{
		Use: "run STACK | STACK/VOLUME | cluster", Short: "Take a backup now",
		Long: `Back up a stack or one volume as its playbook declares, or the cluster's state
and images. A stack's databases come first and its files last, so that the
backups match. If a volume's scheduled backup is in progress, or its tasks are
being replaced, its backup starts after that.

If the node of a volume is down, orch backs up the others, names that volume,
and exits with 1.

The cluster does the work, so Ctrl-C only stops watching it. Exits with 0 once
the backup is complete, and a restore of the whole cluster would find it.`,
		Example: "  orch backup run shop\n  orch backup run shop/data\n  orch backup run cluster",
	})
	cmd.Flags().StringVar(&request.Node, "node", "", "only the copy on this `node`, if several nodes have one")
	cmd.Flags().StringVar(&request.Target, "target", "", "with cluster: only to the target of this `name`")
	return cmd
}

func backupVerify() *cobra.Command {
	request := &api.RunBackupRequest{Kind: api.RunVerify}
	cmd := startBackupRuns(request, &cobra.Command{
		Use: "verify STACK/VOLUME | cluster", Short: "Prove that a backup can be restored",
		Long: `Restore the newest backup to a scratch volume, on another node if there is one.
If the playbook names a job with verify, that runs on the restored data, without
networks. The volume itself and its tasks are not affected.

The cluster does the work, so Ctrl-C only stops watching it. Exits with 0 if the
backup is good.`,
		Example: "  orch backup verify shop/data\n  orch backup verify shop/data --backup 3f2a91c0",
	})
	cmd.Flags().StringVar(&request.Node, "node", "", "restore it on this `node`")
	cmd.Flags().StringVar(&request.Backup, "backup", "", "verify the backup with this `id` instead of the newest")
	return cmd
}

// startBackupRuns makes cmd send a request for its argument, and wait for the runs.
func startBackupRuns(request *api.RunBackupRequest, cmd *cobra.Command) *cobra.Command {
	var detach bool
	var output string
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		check := subjectArg
		if request.Kind == api.RunBackup {
			check = orStack(subjectArg)
		}
		if err := cmp.Or(check(cmd, args), needValues(cmd, "backup", "node", "target")); err != nil {
			return err
		}
		if args[0] == api.ClusterSubject && request.Node != "" {
			return cli.Exit(2, "orch: the leader does this for the cluster's state: leave out --node")
		}
		return cli.CheckOutput(output, "text", "json")
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request.Subject = args[0]
		r, err := clients.Call(cmd.Context(), client.RunBackup, request)
		if err != nil {
			return err
		}
		for _, why := range r.Skipped {
			cmd.PrintErrln("orch: " + term.Line(why))
		}
		for _, id := range r.WithoutData {
			cmd.PrintErrf("note: %s gets no backup, because no task has used it yet\n", term.Line(id))
		}
		switch {
		case !detach:
			err = render.FollowBackupRuns(cmd, client, r.Runs, output)
		case output == "json":
			render.PrintEvent(cmd.OutOrStdout(), "started", r)
		default:
			err = cli.Report(cmd, nil, "It has started: `orch backup ls` shows its state.")
		}
		if err == nil && len(r.Skipped) > 0 {
			return cli.Exit(1, fmt.Sprintf("orch: the backup of %s is incomplete: it leaves out %s",
				args[0], cli.Counted(len(r.Skipped), "volume")))
		}
		return err
	})
	cmd.Flags().BoolVarP(&detach, "detach", "d", false, "start it and don't wait for it")
	cmd.Flags().StringVarP(&output, "output", "o", "text", "text, or json for one event per line")
	return cmd
}

func backupCancel() *cobra.Command {
	return &cobra.Command{
		Use: "cancel STACK/VOLUME | cluster", Short: "Cancel a backup or a verification in progress", Args: subjectArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r, err := clients.Call(cmd.Context(), client.CancelBackup, &api.CancelBackupRequest{Subject: args[0]})
			if err != nil {
				return err
			}
			for _, run := range r.Runs {
				fmt.Fprintf(cmd.OutOrStdout(), "Cancelled %s.\n", render.BackupActivity(run))
			}
			return nil
		}),
	}
}

func backupRm() *cobra.Command {
	var all, yes bool
	cmd := &cobra.Command{
		Use: "rm {STACK/VOLUME | cluster} [ID...]", Short: "Delete backups",
		Long: `Delete backups of a volume, whatever its playbook says to keep. Only an admin
may do that. Backups outlive their volume and their stack until they are deleted
with --all, unless the stack had a ttl. Once a stack is gone, a repository is
deleted with its last backup. Asks for confirmation; without a terminal, it
needs --yes.`,
		Example: "  orch backup rm shop/data 3f2a91c0\n  orch backup rm old/data --all",
		Args: func(cmd *cobra.Command, args []string) error {
			if err := subjectArg(cmd, args[:min(len(args), 1)]); err != nil {
				return err
			}
			hasIDs := len(args) > 1
			if hasIDs != all {
				return nil
			}
			return cli.Exit(2, "orch: give either the ids of backups or --all; `orch backup ls "+args[0]+"` lists them")
		},
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		request := &api.DeleteBackupsRequest{Subject: args[0], Ids: args[1:], DryRun: true}
		plan, err := clients.Call(cmd.Context(), client.DeleteBackups, request)
		if err != nil {
			return err
		}
		if len(plan.Backups) == 0 {
			return cli.Report(cmd, nil, "%s has no backups.", args[0])
		}
		what := fmt.Sprintf("%s of %s", cli.Counted(len(plan.Backups), "backup"), args[0])
		noteUnusedBackups(cmd, client, plan.Backups[0].Subject)
		if err := cli.Confirm(cmd, yes, "Delete "+what+"? This can't be undone."); err != nil {
			return err
		}
		request = &api.DeleteBackupsRequest{Subject: args[0]}
		// The backups are named even with --all, or one that was completed while the question was open would be deleted
		// too.
		for _, b := range plan.Backups {
			request.Ids = append(request.Ids, b.Id)
		}
		_, err = clients.Call(cmd.Context(), client.DeleteBackups, request)
		return cli.Report(cmd, err, "Deleted %s. The space on the target is freed later.", what)
	})
	cmd.Flags().BoolVar(&all, "all", false, "delete all backups, if no more are made or their keys are lost")
	cli.YesFlag(cmd, &yes)
	return cmd
}

// noteUnusedBackups says why a volume that has backups isn't backed up any more, if the cluster knows.
func noteUnusedBackups(cmd *cobra.Command, client clients.Cluster, subject string) {
	stack, _, _ := strings.Cut(subject, "/")
	r, err := clients.Call(cmd.Context(), client.ListBackups, &api.ListBackupsRequest{Stack: stack})
	if err != nil {
		return // the question is complete without it
	}
	for _, s := range r.Statuses {
		if s.Subject == subject && s.State == api.BackupOff && s.Problem != "" {
			cmd.PrintErrf("note: %s: %s\n", subject, s.Problem)
			return
		}
	}
}
