package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/membership/datadir"
	"orch/internal/restic"
	"orch/internal/sizelimit"
)

func clusterRestore() *cobra.Command {
	o, from := &hostOptions{restores: true}, &backupSource{}
	cmd := &cobra.Command{
		Use: "restore {FILE | --from TARGET --key FILE}", Short: "Restore a cluster from a backup onto this host",
		Args: func(cmd *cobra.Command, args []string) error {
			switch {
			case from.from == "" && (from.keyPath == "" || len(args) > 0):
				return cli.Exactly("a file that `orch cluster backup` wrote")(cmd, args)
			case from.from == "" || from.keyPath == "":
				return cli.Exit(2, "orch: a restore from a target needs both --from TARGET and --key FILE")
			}
			return cli.Exactly()(cmd, args)
		},
		Long: `Restore a cluster from a backup, with this host as its only engine. Workers
reconnect automatically and keep their tasks if this host has the address of an
engine that they know. Other engines have to leave
(` + "`orch cluster leave --force`" + `) and join again. If all hosts are lost,
` + "`orch bootstrap --restore`" + ` replaces them with one command.

A file needs the recovery key that it was encrypted with: name it with --key,
unless it is a NAME.recovery-key in the current folder.

A file records where volumes are, but doesn't contain their data. A task whose
volume is missing waits instead of starting on an empty one:
` + "`orch doctor`" + ` lists such volumes, and how to restore or abandon each.
What is in the trash stays there until ` + "`orch volume purge`" + ` deletes it.

With --from, the images come back as well, and so do the volumes of the node
that this host replaces: the one with its name, or the only one. The exit code
is 1 unless all volumes and stacks are back. Run it again to continue.`,
		Example: "  orch cluster restore prod.backup --key prod.recovery-key\n" +
			"  orch cluster restore --from offsite --key offsite.key",
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				from.from, from.isFile = args[0], true
			}
			if err := from.load(cmd, "--from"); err != nil {
				return err
			}
			if err := o.complete(""); err != nil {
				return err
			}
			if from.isTarget() {
				return restoreFromTarget(cmd, o, from)
			}
			if err := o.start(cmd, from.restorer(cmd, o)); err != nil || o.foreground {
				return err
			}
			return cli.Report(cmd, nil, "The cluster of %s is restored, with node %q at %s as its engine.\nA backup "+
				"doesn't contain volume data: `orch doctor` lists the volumes that are missing.",
				args[0], o.name, o.advertise)
		},
	}
	o.flags(cmd)
	cmd.Flags().StringVar(&from.from, "from", "", "restore from a backup `target`: its name or URL")
	from.flags(cmd)
	return cmd
}

// restoreFromTarget restores the cluster on this host unless an earlier run has, and then this host's data.
func restoreFromTarget(cmd *cobra.Command, o *hostOptions, from *backupSource) error {
	started := time.Now()
	dir, err := o.dataDir()
	if err != nil {
		return err
	}
	earlier, _ := restoredIn(dir) // if the folder holds something else, o.start reports that
	isRepeated := earlier != nil && earlier.Restored.Source == from.source
	switch {
	case !isRepeated || o.foreground:
		err = o.start(cmd, from.restorer(cmd, o))
	case !clients.IsDaemonRunning(dir):
		err = o.startInBackground(cmd, dir)
	}
	if err != nil || o.foreground {
		return err
	}
	restored, err := restoredIn(dir)
	if err != nil {
		return err
	}
	client, status, err := clients.ConnectLocal(cmd.Context())
	if err != nil {
		return err
	}
	data := &recovery{cmd: cmd, host: status.Name, started: started}
	if err := data.run(cmd.Context(), client, restored.Restored); err != nil {
		return err
	}
	return data.summary(restored.Cluster)
}

// restoredIn returns the complete restore in a data folder.
func restoredIn(dir string) (*bootstrap.HostRestored, error) {
	f, err := datadir.Read(dir)
	if err != nil {
		return nil, err
	}
	record, err := f.Restored()
	if err != nil || record == nil || f.Membership() == nil {
		return nil, errors.Join(err, fmt.Errorf("no cluster was restored in %s", dir))
	}
	return &bootstrap.HostRestored{Cluster: f.Membership().ClusterName, Restored: record}, nil
}

func hostRestore() *cobra.Command {
	o := &hostOptions{}
	var r local.Restoration
	var at cli.Moment
	var isTarget bool
	cmd := &cobra.Command{
		Use: "restore", Short: "Restore a cluster from the backup or the key file on standard input",
		Args: cli.Exactly(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.complete(""); err != nil {
				return err
			}
			dir, err := clients.DataDir()
			if err != nil {
				return err
			}
			r.Node = o.name
			r.Address = o.advertise
			r.At = at.Time
			// Standard input is in use, so the list goes to `orch bootstrap`, which asks the operator.
			r.Choose = func(list string) (string, error) {
				err := json.NewEncoder(cmd.OutOrStdout()).Encode(bootstrap.HostRestored{Choice: list})
				return "", errors.Join(err, errNoChoice)
			}
			if isTarget {
				text, err := sizelimit.Text.Read("standard input", cmd.InOrStdin())
				if err != nil {
					return err
				}
				if r.Target, err = restic.ParseKeyFile(text); err != nil {
					return err
				}
			} else {
				r.File = cmd.InOrStdin()
			}
			err = o.prepare(dir, func(f *datadir.Folder) error { return local.Restore(cmd.Context(), f, r) })
			if err != nil {
				return err
			}
			restored, err := restoredIn(dir)
			if err != nil {
				return err
			}
			return json.NewEncoder(cmd.OutOrStdout()).Encode(restored)
		},
	}
	o.flags(cmd)
	flags := cmd.Flags()
	flags.BoolVar(&isTarget, "target", false, "standard input is the key file of a target")
	flags.Var(&at, "at", "the newest backup that isn't newer than this `time`")
	flags.StringVar(&r.Backup, "backup", "", "the backup with this `id`")
	flags.BoolVar(&r.Rehearsal, "rehearse", false, "the cluster is a rehearsal")
	flags.StringVar(&r.Source, "source", "", "`text` by which a second run recognizes this restore")
	flags.StringSliceVar(&r.Hosts, "hosts", nil, "`names` of the hosts that replace all nodes")
	return cmd
}
