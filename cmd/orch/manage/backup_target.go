package manage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"orch/builtins"
	"orch/cmd/internal/build"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/api/repository"
	"orch/internal/restic"
)

func backupTargetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "target", Short: "Add, list and remove the places where backups go",
		Long: `A target is an S3 bucket, a folder on an SFTP server, or a folder that all nodes
share. It has one encrypted restic repository for each volume, and one for the
cluster's state. Only admins manage targets; playbooks name them.`,
	}
	cmd.AddCommand(backupTargetAdd(), backupTargetLs(), backupTargetKey(), backupTargetRm())
	return cmd
}

func backupTargetLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List the backup targets, without their secrets", Args: cli.Exactly()}
	fetch := func(ctx context.Context, client clients.Cluster, _ []string) ([]*api.BackupTarget, error) {
		r, err := clients.Call(ctx, client.ListBackupTargets, &api.ListBackupTargetsRequest{})
		return r.GetTargets(), err
	}
	return clients.ListCommand(cmd, fetch, func(all []*api.BackupTarget) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "URL", "CLUSTER EVERY", "AGE", "BY"}}
		for _, b := range all {
			t.Add(b.Name, b.Url, builtins.DurationText(b.ClusterEvery), cli.Ago(b.CreatedAt), b.CreatedBy)
		}
		return t
	})
}

func backupTargetKey() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use: "key NAME", Short: "Save a target's recovery key to a file again",
		Long: `Save a target's recovery key to a file again, with its current URL and
credentials. A file that has another key is never overwritten. --save-key -
writes it to standard output.`,
		Example: "  orch backup target key offsite --save-key /media/usb/offsite.recovery-key",
		Args:    cli.Exactly("a target's name"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			f, err := storedKeyFile(cmd.Context(), client, args[0])
			if err != nil {
				return err
			}
			if path == "-" {
				_, err := cmd.OutOrStdout().Write(f.Text())
				return err
			}
			path := cmp.Or(path, defaultKeyPath(f.Target))
			if err := build.KeepOutOfGit(cmd.Context(), path); err != nil {
				return err
			}
			if err := f.Write(path); err != nil {
				return fmt.Errorf("%w; --save-key names another file", err)
			}
			return cli.Report(cmd, nil, "Saved the recovery key to %s.\n%s", path, keepTheKey)
		}),
	}
	saveKeyFlag(cmd, &path)
	return cmd
}

const keepTheKey = "Keep a copy of it outside the cluster. If the cluster is lost, only that file opens the backups."

func saveKeyFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVar(path, "save-key", "", "save the recovery key to this `file` (default NAME.recovery-key)")
}

func defaultKeyPath(target string) string { return target + ".recovery-key" }

// newKeyFile returns a key file that only has the names of the cluster and the target.
func newKeyFile(ctx context.Context, client clients.Cluster, target string) (restic.KeyFile, error) {
	info, err := clients.Call(ctx, client.Info, &api.InfoRequest{})
	if err != nil {
		return restic.KeyFile{}, err
	}
	if info.Cluster.GetLineage().GetRehearsal() { // it has the real cluster's id, but maybe other credentials
		return restic.KeyFile{}, errors.New("this cluster is a rehearsal, which writes no key file: " +
			"select the real one with `orch context use`")
	}
	return restic.KeyFile{Cluster: info.Cluster.GetName(), ClusterID: info.Cluster.GetId(), Target: target}, nil
}

// storedKeyFile returns the key file of a target that the cluster has.
func storedKeyFile(ctx context.Context, client clients.Cluster, target string) (restic.KeyFile, error) {
	r, err := clients.Call(ctx, client.GetRecoveryKey, &api.GetRecoveryKeyRequest{Name: target})
	if err != nil {
		return restic.KeyFile{}, err
	}
	f, err := newKeyFile(ctx, client, target)
	f.URL, f.Key = r.Target.GetUrl(), r.Secrets.GetRecoveryKey()
	f.Access = repository.Access(r.Secrets.GetAccess())
	return f, err
}

func backupTargetRm() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "rm NAME", Short: "Make the cluster forget a target and its backups",
		Long: `Make the cluster forget a target, its recovery key and the list of its backups.
Nothing is deleted on the target: with the key file, restic and
` + "`orch bootstrap --restore`" + ` can still read it. The command is refused while a
stack's volume is backed up there.`,
		Args: cli.Exactly("a target's name"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			count, err := countBackupsOn(cmd.Context(), client, args[0])
			if err != nil {
				return err
			}
			if count > 0 {
				question := fmt.Sprintf("Forget target %s, its recovery key and its %s?",
					args[0], cli.Counted(count, "backup"))
				if err := cli.Confirm(cmd, yes, question); err != nil {
					return err
				}
			}
			request := &api.DeleteBackupTargetRequest{Name: args[0]}
			_, err = clients.Call(cmd.Context(), client.DeleteBackupTarget, request)
			return cli.Report(cmd, err, "Removed backup target %s. Its files stay, and only the key file opens them.",
				args[0])
		}),
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

// countBackupsOn returns how many backups a target has. A status only names the target that its volume uses now, but
// older backups may be on another one.
func countBackupsOn(ctx context.Context, client clients.Cluster, target string) (count int, err error) {
	all, err := clients.Call(ctx, client.ListBackups, &api.ListBackupsRequest{})
	if err != nil {
		return 0, err
	}
	seen := map[string]bool{}
	for _, s := range all.Statuses {
		if s.Count == 0 || seen[s.Subject] {
			continue
		}
		seen[s.Subject] = true
		r, err := clients.Call(ctx, client.ListBackups, &api.ListBackupsRequest{Subject: s.Subject})
		if err != nil {
			return 0, err
		}
		for _, b := range r.Backups {
			if b.Target == target {
				count++
			}
		}
	}
	return count, nil
}
