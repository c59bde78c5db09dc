package manage

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func serviceScale() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "scale STACK/SERVICE=REPLICAS...", Short: "Change the number of replicas of services",
		Long: `Change the number of replicas of services; no running task is restarted.
Services of one stack change together, as one release. The next ` + "`orch run`" + `
restores the playbook's replica counts, as ` + "`orch plan`" + ` shows.`,
		Example: "  orch service scale shop/web=5\n  orch service scale shop/web=5 shop/db=2",
		Args:    cli.AtLeastOne("STACK/SERVICE=REPLICAS"),
		RunE: func(cmd *cobra.Command, args []string) error {
			requests, err := scaleRequests(args)
			if err != nil {
				return err
			}
			return clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
				for _, request := range requests {
					r, err := client.ScaleService(cmd.Context(), connect.NewRequest(request))
					if err != nil {
						return err
					}
					if err := follow(cmd, client, r.Msg, timeout); err != nil {
						return err
					}
				}
				return nil
			})(cmd, args)
		},
	}
	timeoutFlag(cmd, &timeout)
	return cmd
}

// scaleRequests returns a request for each stack in arguments of the form STACK/SERVICE=REPLICAS.
func scaleRequests(args []string) ([]*api.ScaleServiceRequest, error) {
	var all []*api.ScaleServiceRequest
	byStack, seen := map[string]*api.ScaleServiceRequest{}, map[string]bool{}
	for _, arg := range args {
		id, count, _ := strings.Cut(arg, "=")
		n, err := strconv.ParseInt(count, 10, 32)
		if err != nil || n < 0 {
			return nil, cli.Exit(2, fmt.Sprintf("orch: %q: write STACK/SERVICE=REPLICAS, such as web/app=3", arg))
		}
		if err := cli.CheckServiceID(id); err != nil {
			return nil, err
		}
		if seen[id] {
			return nil, cli.Exit(2, fmt.Sprintf("orch: service %q is named twice", id))
		}
		seen[id] = true
		stack, _, _ := strings.Cut(id, "/")
		if request := byStack[stack]; request != nil {
			request.Also[id] = int32(n)
			continue
		}
		byStack[stack] = &api.ScaleServiceRequest{Service: id, Replicas: int32(n), Also: map[string]int32{}}
		all = append(all, byStack[stack])
	}
	return all, nil
}

func serviceRestart() *cobra.Command {
	var timeout time.Duration
	cmd := &cobra.Command{
		Use: "restart STACK/SERVICE", Short: "Restart a service's tasks using its update policy",
		Args: cli.ServiceArg,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			request := &api.RestartServiceRequest{Service: args[0]}
			r, err := client.RestartService(cmd.Context(), connect.NewRequest(request))
			if err != nil {
				return err
			}
			return follow(cmd, client, r.Msg, timeout)
		}),
	}
	timeoutFlag(cmd, &timeout)
	return cmd
}

func serviceRm() *cobra.Command {
	var timeout time.Duration
	var yes, force bool
	cmd := &cobra.Command{
		Use: "rm STACK/SERVICE", Short: "Remove one service from its stack", Args: cli.ServiceArg,
		Long: `Stop the tasks of one service and remove it from its stack; its volumes are
kept. Delete it from the playbook, too: otherwise the next ` + "`orch run`" + ` asks
whether to create it again.`,
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			question := func() (string, error) { return fmt.Sprintf("Remove service %s?", args[0]), nil }
			if err := cli.ConfirmInteractive(cmd, yes, question); err != nil {
				return err
			}
			request := &api.RemoveServiceRequest{Service: args[0], Force: force}
			r, err := client.RemoveService(cmd.Context(), connect.NewRequest(request))
			if err != nil {
				return err
			}
			return follow(cmd, client, r.Msg, timeout)
		}),
	}
	timeoutFlag(cmd, &timeout)
	cli.YesFlag(cmd, &yes)
	forceFlag(cmd, &force)
	return cmd
}
