package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/keyfiles"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/problem"
	"orch/engine/security/ca"
	"orch/internal/atomicfile"
)

func clusterBackup() *cobra.Command {
	var keys backupKeyFlags
	cmd := &cobra.Command{
		Use: "backup FILE", Short: "Back up the cluster state and keys to a file",
		Args: cli.Exactly("a file; - for standard output"),
		Long: `Write the cluster's state to an encrypted file, with its CA, its secrets and
their key. ` + "`orch cluster restore`" + ` restores the cluster from it. Images and the
data in volumes are not included: see ` + "`orch backup`" + `, which also saves the state
on a schedule.

The file is encrypted with a recovery key, such as the one of a backup target.
By default, that is the cluster's NAME.recovery-key in the current folder. Keep
a copy of the key outside the cluster: nobody can restore the backup without it.`,
		Example: "  orch cluster backup prod.backup --save-key prod.recovery-key\n" +
			"  orch cluster backup prod.backup --key /media/usb/offsite.recovery-key",
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		if keys.key != "" && keys.saveKey != "" {
			return cli.Exit(2, "orch: --key uses a recovery key, and --save-key creates one: leave one of them out")
		}
		if keys.saveKey == "-" {
			return cli.Exit(2, "orch: --save-key needs a file here")
		}
		key, err := keys.choose(cmd.Context(), client)
		if err != nil {
			return err
		}
		if isSameFile(args[0], key.path) {
			return cli.Exit(2, "orch: the backup would overwrite its own key: name another file")
		}
		if err := writeBackup(cmd.Context(), client, args[0], key); err != nil || args[0] == "-" {
			return err
		}
		return cli.Report(cmd, nil, "Wrote %s. Only %s opens it, so keep a copy of that key outside the cluster.",
			args[0], key.path)
	})
	cmd.Flags().StringVar(&keys.key, "key", "", "encrypt with the recovery key in this `file`")
	cmd.Flags().StringVar(&keys.saveKey, "save-key", "", "create a recovery key in this `file`, and encrypt with it")
	return cmd
}

// writeBackup encrypts here and not on the engine, which therefore never learns the key.
func writeBackup(ctx context.Context, client clients.Cluster, path string, key keyFile) error {
	stream, err := client.Backup(ctx, connect.NewRequest(&api.BackupRequest{}))
	if err != nil {
		return err
	}
	defer stream.Close()
	encrypt := func(to io.Writer) error {
		return keyfiles.EncryptBackup(to, &backupReader{stream: stream}, key.Key, filepath.Base(key.path))
	}
	if path == "-" {
		err = encrypt(os.Stdout)
	} else {
		err = atomicfile.WriteOutput(path, 0o600, encrypt)
	}
	if stream.Err() != nil {
		return stream.Err()
	}
	if err != nil {
		return fmt.Errorf("cannot write the backup: %w", err)
	}
	return nil
}

// backupReader reads the chunks of a backup.
type backupReader struct {
	stream *connect.ServerStreamForClient[api.BackupChunk]
	rest   []byte // of the current chunk
}

// Read implements io.Reader.
func (r *backupReader) Read(b []byte) (int, error) {
	for len(r.rest) == 0 {
		if !r.stream.Receive() {
			return 0, cmp.Or(r.stream.Err(), io.EOF)
		}
		r.rest = r.stream.Msg().Data
	}
	n := copy(b, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

func clusterRecover() *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use: "recover", Short: "Force a one-engine cluster after losing quorum", Args: cli.Exactly(),
		Long: `Make this host's engine the only one in the cluster, after a majority of the
engines is lost for good and the cluster can't be changed anymore. The state
that this engine has is kept; changes that only lost engines had are lost. The
other engines are removed: each has to leave (` + "`orch cluster leave --force`" + ` on
its host) and join again. Refused while a majority of the engines is reachable.

Tasks whose volumes are on a removed engine wait for them, and start once that
host has joined again with its data. ` + "`orch doctor`" + ` lists these volumes.`,
		RunE: withDataDir(func(cmd *cobra.Command, dir string) error {
			return recoverCluster(cmd, dir, yes)
		}),
	}
	cli.YesFlag(cmd, &yes)
	return cmd
}

// recoverCluster stops this host's daemon, makes its engine the only one in the log, and starts the daemon.
func recoverCluster(cmd *cobra.Command, dir string, yes bool) error {
	if m := membership(dir); m == nil || m.Role != string(ca.Engine) {
		return errors.New("this host has no engine to recover the cluster from")
	}
	if f, err := datadir.Read(dir); err == nil {
		if lost := local.LostAddress(f); lost != "" {
			return fmt.Errorf("the other engines may well have a leader that can't reach this one: %s; first, %s",
				lost, problem.AdvertiseHint)
		}
	}
	running := clients.IsDaemonRunning(dir)
	if running {
		if err := stopForRecovery(cmd, yes); err != nil {
			return err
		}
	} else if err := cli.Confirm(cmd, yes, "Make this engine the only one of the cluster?"); err != nil {
		return err
	}
	f, err := datadir.Open(dir)
	if err != nil {
		return err
	}
	err = local.Recover(f, local.NewLogger(os.Stderr))
	f.Close()
	if err != nil {
		if running {
			// Start the daemon again, so that its tasks are supervised. Its error would only repeat this one.
			_, _ = local.StartAgent(cmd.Context(), dir)
		}
		return err
	}
	s, err := local.StartAgent(cmd.Context(), dir)
	if err != nil {
		return err
	}
	return cli.Report(cmd, nil, "Node %s leads cluster %q as its only engine.", s.Name, s.ClusterName)
}

// stopForRecovery stops this host's daemon, if its cluster has no leader and the operator agrees.
func stopForRecovery(cmd *cobra.Command, yes bool) error {
	client, s, err := clients.ConnectLocal(cmd.Context())
	if err != nil {
		return err
	}
	r, err := client.Info(cmd.Context(), connect.NewRequest(&api.InfoRequest{}))
	if err == nil && r.Header().Get(api.StaleHeader) == "" {
		return errors.New("the cluster has a leader, and with it a majority of its engines: " +
			"there is nothing to recover; `orch node rm` removes engines that are lost")
	}
	if s.State == api.HostDamaged {
		fmt.Fprintln(cmd.ErrOrStderr(), "Warning: "+s.Reason)
	}
	if err := cli.Confirm(cmd, yes, "Make this engine the only one of the cluster?"); err != nil {
		return err
	}
	return local.StopDaemon(cmd.Context(), int(s.Pid))
}
