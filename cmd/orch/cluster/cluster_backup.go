package cluster

import (
	"errors"
	"fmt"
	"io"
	"os"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/monitor/problem"
	"orch/engine/security/ca"
	"orch/internal/atomicfile"
)

func clusterBackup() *cobra.Command {
	return &cobra.Command{
		Use: "backup FILE", Short: "Back up the cluster state and keys to a file",
		Args: cli.Exactly("a file; - for standard output"),
		Long: `Write the cluster's state to a file that only you can read, with its CA, its
secrets and their key. ` + "`orch cluster restore`" + ` restores the cluster from it.
Images and the data in volumes are not included: see ` + "`orch backup`" + `, which also
saves the state on a schedule.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			stream, err := client.Backup(cmd.Context(), connect.NewRequest(&api.BackupRequest{}))
			if err != nil {
				return err
			}
			defer stream.Close()
			size := 0
			receive := func(to io.Writer) error {
				for stream.Receive() {
					n, err := to.Write(stream.Msg().Data)
					size += n
					if err != nil {
						return err
					}
				}
				return stream.Err()
			}
			if args[0] == "-" {
				err = receive(os.Stdout)
			} else {
				err = atomicfile.WriteOutput(args[0], 0o600, receive)
			}
			if stream.Err() != nil {
				return stream.Err()
			}
			if err != nil {
				return fmt.Errorf("cannot write the backup: %w", err)
			}
			if args[0] == "-" {
				return nil
			}
			return cli.Report(cmd, nil, "Wrote %s (%d KiB). It holds the cluster's secrets and its CA: keep it safe.",
				args[0], size>>10)
		}),
	}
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
