package cluster

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/bytesize"
)

// archivesLogs is the command set since which engines have a log archive.
const archivesLogs = 12

func clusterLogArchive() *cobra.Command {
	var text string
	var yes bool
	cmd := &cobra.Command{
		Use: "log-archive", Short: "Show or set the space for the logs of ended tasks", Args: cli.Exactly(),
		Long: `Each node keeps the output of ended tasks, compressed, for 7 days or up to a
size, which is 1 GiB by default. The oldest logs are deleted first, also when
the disk is nearly full. A smaller size immediately deletes the logs that no
longer fit, so it asks for confirmation, or needs --yes without a terminal.`,
		Example: "  orch cluster log-archive\n  orch cluster log-archive --size 5G",
	}
	cmd.Flags().StringVar(&text, "size", "", "the `size` on each node, such as 500M or 2G; 0 keeps no logs")
	cli.YesFlag(cmd, &yes)
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		size := uint64(api.DefaultLogArchiveSize)
		r, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
		if err != nil {
			return err
		}
		if r.Cluster.GetVersion() < archivesLogs {
			return errors.New("the cluster's engines have no log archive: upgrade them to this version")
		}
		if r.Cluster.LogArchiveSize != nil {
			size = *r.Cluster.LogArchiveSize
		}
		if cmd.Flags().Changed("size") {
			bytes, ok := parseSize(text)
			if !ok {
				return cli.Exit(2, fmt.Sprintf("orch: invalid size %q: use a size such as 500M or 2G, or 0", text))
			}
			if err := confirmArchiveSize(cmd, yes, size, uint64(bytes)); err != nil {
				return err
			}
			size = uint64(bytes)
			request := &api.SetLogArchiveRequest{Size: &size}
			if _, err := clients.Call(cmd.Context(), client.SetLogArchive, request); err != nil {
				return err
			}
		}
		if size == 0 {
			return cli.Report(cmd, nil, "Nodes don't archive the logs of ended tasks.")
		}
		return cli.Report(cmd, nil, "Each node keeps the logs of ended tasks for 7 days, up to %s.",
			bytesize.Format(size))
	})
	return cmd
}

// confirmArchiveSize asks before a change of the size that may delete logs.
func confirmArchiveSize(cmd *cobra.Command, yes bool, from, to uint64) error {
	switch {
	case to >= from:
		return nil
	case to == 0:
		return cli.Confirm(cmd, yes, "Delete all archived logs on every node, and keep no new ones?")
	}
	return cli.Confirm(cmd, yes, fmt.Sprintf("Shrink each node's log archive from %s to %s, and delete the oldest "+
		"logs that no longer fit?", bytesize.Format(from), bytesize.Format(to)))
}
