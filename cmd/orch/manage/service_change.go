package manage

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func serviceRestart() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "restart STACK/SERVICE", Short: "Restart a service's tasks using its update policy",
		Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.RestartServiceRequest{Service: args[0]}
			r, err := clients.Call(cmd.Context(), client.RestartService, request)
			if err != nil {
				return err
			}
			return follow(cmd, client, r, timeout)
		}),
	}
	timeoutFlag(cmd, &timeout)
	return cmd
}

func serviceRm() *cobra.Command {
	var timeout time.Duration
	var yes, force bool
	var accept []string
	cmd := &cobra.Command{
		Use: "rm STACK/SERVICE", Short: "Remove one service from its stack", Args: cli.ServiceArg,
		Long: `Stop the tasks of one service and remove it from its stack; its volumes are
kept. Delete it from the playbook, too: otherwise the next ` + "`orch deploy`" + ` asks
whether to create it again.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			question := func() (string, error) { return fmt.Sprintf("Remove service %s?", args[0]), nil }
			if err := cli.ConfirmInteractive(cmd, yes, question); err != nil {
				return err
			}
			request := &api.RemoveServiceRequest{Service: args[0], Force: force, Accept: accept}
			r, err := clients.Call(cmd.Context(), client.RemoveService, request)
			if err != nil {
				return err
			}
			return follow(cmd, client, r, timeout)
		}),
	}
	timeoutFlag(cmd, &timeout)
	cli.YesFlag(cmd, &yes)
	forceFlag(cmd, &force)
	cli.AcceptFlag(cmd, &accept, api.RiskEmptyData)
	return cmd
}
