package manage

import (
	"errors"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func routeMaintenance() *cobra.Command {
	cmd := &cobra.Command{
		Use: "maintenance", Short: "Answer a hostname's requests with a maintenance page",
		Long: `While a hostname is in maintenance, nodes answer the requests for all of its
routes with status 503. Tasks keep running, and releases don't end it.`,
	}
	cmd.AddCommand(maintenanceOn(), maintenanceOff())
	return cmd
}

func maintenanceOn() *cobra.Command {
	r := &api.SetMaintenanceRequest{On: true}
	cmd := &cobra.Command{
		Use: "on HOST", Short: "Start the maintenance of a hostname", Args: cli.Exactly("a hostname"),
		Long: `Answer the requests for a hostname with status 503, and with the message or the
"maintenance" page of the route's error_pages. Clients in --allow still reach
the tasks, if the route admits them. Run the command again to replace the
message and the allow list.`,
		Example: `  orch route maintenance on shop.example.com --message "Back at 14:00 UTC."
  orch route maintenance on shop.example.com --allow 203.0.113.7`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			r.Host = args[0]
			_, err := setMaintenance(cmd, client, r)
			except := ""
			if len(r.Allow) > 0 {
				except = ", except for " + strings.Join(r.Allow, ", ")
			}
			return cli.Report(cmd, err, "%s is in maintenance%s: `orch route maintenance off %[1]s` ends it.",
				r.Host, except)
		}),
	}
	cmd.Flags().StringSliceVar(&r.Allow, "allow", nil,
		"`address` or network of clients that still reach the tasks; may be repeated")
	cmd.Flags().StringVar(&r.Message, "message", "", "`text` that clients see")
	return cmd
}

func maintenanceOff() *cobra.Command {
	return &cobra.Command{
		Use: "off HOST", Short: "End the maintenance of a hostname", Args: cli.Exactly("a hostname"),
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			changed, err := setMaintenance(cmd, client, &api.SetMaintenanceRequest{Host: args[0]})
			if !changed {
				return cli.Report(cmd, err, "%s is not in maintenance.", args[0])
			}
			return cli.Report(cmd, err, "The maintenance of %s has ended.", args[0])
		}),
	}
}

func setMaintenance(cmd *cobra.Command, client clients.Cluster, r *api.SetMaintenanceRequest) (changed bool, _ error) {
	response, err := clients.Call(cmd.Context(), client.SetMaintenance, r)
	switch {
	case connect.CodeOf(err) == connect.CodeUnimplemented:
		return false, errors.New("the cluster's engines are too old for maintenance: run `orch upgrade`")
	case err != nil:
		return false, err
	}
	return response.Changed, nil
}
