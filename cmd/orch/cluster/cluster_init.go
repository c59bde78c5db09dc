package cluster

import (
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/local"
	"orch/engine/api"
	"orch/engine/membership/datadir"
	"orch/engine/security/ca"
)

func clusterInit() *cobra.Command {
	o := &hostOptions{}
	var cluster string
	cmd := &cobra.Command{
		Use: "init", Short: "Create a cluster with this host as the first engine", Args: cli.Exactly(),
		Long: `Create a cluster with this host as the first engine, and start its daemon in the
background. Prints the command that other hosts join with. Without --advertise,
they reach this host at the address of its default route.

As root on a host with systemd, it also installs orch.service, which starts orch
at boot.`,
		Example: "  orch cluster init\n  orch cluster init --advertise 10.0.0.11",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.complete(""); err != nil {
				return err
			}
			err := o.start(cmd, func(f *datadir.Folder) error { return local.Create(f, cluster, o.name, o.advertise) })
			if err != nil || o.foreground {
				return err
			}
			out := cmd.OutOrStdout()
			fmt.Fprintf(out, "Cluster %q runs, with node %q at %s as its first engine.\n", cluster, o.name, o.advertise)
			if o.others != "" {
				fmt.Fprintf(out, "Other addresses of this host: %s. If the other hosts reach only one of those, run\n"+
					"`orch cluster advertise ADDRESS` before they join.\n", o.others)
			}
			return printInvitation(cmd)
		},
	}
	o.flags(cmd)
	cmd.Flags().StringVar(&cluster, "cluster", "orch", "`name` of the cluster")
	return cmd
}

// printInvitation prints how other hosts join a cluster that was just created.
func printInvitation(cmd *cobra.Command) error {
	client, _, err := clients.ConnectLocal(cmd.Context())
	if err != nil {
		return err
	}
	request := &api.CreateTokenRequest{Role: string(ca.Agent)}
	token, err := clients.Call(cmd.Context(), client.CreateToken, request)
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.OutOrStdout(), "\nTo add a worker, %s\nTo add engines, run `orch cluster token engine` here: "+
		"of three engines, one may fail.\n", joinText(token))
	return nil
}
