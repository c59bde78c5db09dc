package cluster

import (
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func clusterCA() *cobra.Command {
	cmd := &cobra.Command{Use: "ca", Short: "Manage the cluster's certificate authority", RunE: cli.Group}
	cmd.AddCommand(clusterRotate())
	return cmd
}

func clusterRotate() *cobra.Command {
	var detach bool
	cmd := &cobra.Command{
		Use: "rotate", Short: "Rotate the CA and all certificates without downtime", Args: cli.Exactly(),
		Long: `Rotate the cluster's CA: all nodes first trust the new CA as well, then get new
certificates, then drop the old CA. Nodes that are down meanwhile reconnect by
themselves. Join tokens are revoked; contexts renew themselves.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		if _, err := clients.Call(cmd.Context(), client.RotateCA, &api.RotateCARequest{}); err != nil {
			return err
		}
		if detach {
			return cli.Report(cmd, nil, "Rotating the CA: `orch cluster info` shows the progress.")
		}
		last := ""
		err := cli.WaitUntil(cmd.Context(), 100*time.Millisecond, func() bool {
			r, err := client.Info(cmd.Context(), connect.NewRequest(&api.InfoRequest{}))
			if err != nil || r.Header().Get(api.StaleHeader) != "" { // a stale response may predate the rotation
				return false
			}
			if r.Msg.Trust != last && r.Msg.Trust != api.TrustStable {
				last = r.Msg.Trust
				fmt.Fprintln(cmd.OutOrStdout(), last)
			}
			return r.Msg.Trust == api.TrustStable
		})
		return cli.Report(cmd, err, "Rotated the CA.")
	})
	cmd.Flags().BoolVarP(&detach, "detach", "d", false, "don't wait; orch cluster info shows the progress")
	return cmd
}
