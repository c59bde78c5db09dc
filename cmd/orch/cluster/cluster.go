package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

func clusterCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "cluster", Short: "Create, inspect, back up and maintain a cluster"}
	cmd.AddCommand(clusterToken(), clusterLogin(), clusterInfo(), clusterDoctor(), clusterUI(), clusterBackup(),
		clusterCA(), clusterAutolock(), clusterUnlockKey(), clusterTrust(), clusterLogArchive())
	for _, c := range []*cobra.Command{
		clusterInit(), clusterLeave(), clusterRestore(), clusterAdvertise(), clusterReconnect(), clusterRecover(),
		clusterUnlock(),
	} {
		cmd.AddCommand(local.LinuxOnly(c))
	}
	return cmd
}

func clusterInfo() *cobra.Command {
	var output string
	cmd := &cobra.Command{Use: "info", Short: "Show cluster and engine status", Args: cli.Exactly()}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		m, err := clients.Call(cmd.Context(), client.Info, &api.InfoRequest{})
		if err != nil {
			return err
		}
		if output == "json" {
			return cli.PrintMessage(cmd, m)
		}
		if m.Cluster.GetLineage().GetRehearsal() {
			fmt.Fprintln(cmd.OutOrStdout(), rehearsalNote)
		}
		lock := "off"
		if m.Autolock {
			lock = "on"
		}
		fmt.Fprintf(cmd.OutOrStdout(), "cluster   %s (%s), log entry %d\nCA        %s\nautolock  %s\nquorum    %s\n\n",
			m.Cluster.GetName(), m.Cluster.GetId(), m.AppliedIndex, m.Trust, lock, render.Quorum(m.Engines))
		t := &cli.Table{Header: []string{"ENGINE", "STATE", "ADDRESS", "LOG ENTRY", "VERSION", "WHY"}}
		for _, e := range m.Engines {
			name := e.Name
			if e.NodeId == m.NodeId {
				name += " *"
			}
			entry := ""
			if e.Applied > 0 {
				entry = fmt.Sprint(e.Applied)
			}
			t.Add(name, e.State, e.Address, entry, e.Version, e.Reason)
		}
		return t.Print(cmd, output)
	})
	cli.OutputFlag(cmd, &output)
	return cmd
}
