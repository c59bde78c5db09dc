package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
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
themselves. Join tokens are revoked; contexts renew themselves.

A rotation starts by itself when an engine is removed or demoted. It waits for
engines that are down, and for join tokens and logins to expire. This command
finishes it without waiting for those.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		if _, err := clients.Call(cmd.Context(), client.RotateCA, &api.RotateCARequest{}); err != nil {
			return err
		}
		if detach {
			return cli.Report(cmd, nil, "Rotating the CA: `orch cluster info` shows the progress.")
		}
		return cli.Report(cmd, awaitStableTrust(cmd, client), "Rotated the CA.")
	})
	cmd.Flags().BoolVarP(&detach, "detach", "d", false, "don't wait; orch cluster info shows the progress")
	return cmd
}

// awaitStableTrust prints the steps of the CA's rotation until it has ended.
func awaitStableTrust(cmd *cobra.Command, client clients.Cluster) error {
	_, err := wait.Until(cmd.Context(), wait.Config[string]{
		Source: wait.PollCluster(100*time.Millisecond, func(ctx context.Context) (string, error) {
			r, err := client.Info(ctx, connect.NewRequest(&api.InfoRequest{}))
			if err != nil {
				return "", err
			}
			if why := r.Header().Get(api.StaleHeader); why != "" { // a stale response may predate the rotation
				return "", errors.New(why)
			}
			return r.Msg.Trust, nil
		}),
		Goal: func(trust string) bool { return trust == api.TrustStable },
		Show: wait.Lines(cmd.OutOrStdout(), func(trust string) string {
			if trust == api.TrustStable {
				return ""
			}
			return trust
		}),
	})
	if err != nil && cmd.Context().Err() == nil {
		return fmt.Errorf("the rotation has begun, and `orch cluster info` shows its progress, "+
			"but this command cannot follow it: %s", clients.Explain(err))
	}
	return err
}
