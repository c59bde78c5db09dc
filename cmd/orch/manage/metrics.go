package manage

import (
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func metricsCommand() *cobra.Command {
	return &cobra.Command{
		Use: "metrics", Short: "Print the cluster's Prometheus metrics", Args: cli.Exactly(),
		Long: `Print the leader's and the cluster's metrics. Prometheus scrapes them from
https://ENGINE/metrics, with a certificate that
` + "`orch operator add prometheus --pem DIR`" + ` writes.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
			r, err := clients.Call(cmd.Context(), client.GetMetrics, &api.GetMetricsRequest{})
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(r.Text)
			return err
		}),
	}
}
