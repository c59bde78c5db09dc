package manage

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

func networkCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "network", Short: "Inspect networks and check connectivity"}
	cmd.AddCommand(networkLs(), networkInspect(), networkCheck())
	return cmd
}

func fetchNetworks(ctx context.Context, client clients.Cluster, _ []string) ([]*api.NetworkStatus, error) {
	r, err := clients.Call(ctx, client.ListNetworks, &api.ListNetworksRequest{})
	return r.GetNetworks(), err
}

func networkLs() *cobra.Command {
	cmd := &cobra.Command{Use: "ls", Short: "List networks", Args: cli.Exactly()}
	return clients.ListCommand(cmd, fetchNetworks, func(all []*api.NetworkStatus) *cli.Table {
		t := &cli.Table{Wide: 8, Header: []string{
			"NETWORK", "SUBNET", "ENCRYPTED", "INTERNAL", "SHARED", "SERVICES", "TASKS", "AGE", "VNI", "MTU",
		}}
		for _, s := range all {
			n := s.Network
			t.Add(n.Id, n.Subnet, yesNo(n.Spec.GetEncrypted()), yesNo(n.Spec.GetInternal()),
				yesNo(n.Spec.GetShared()), fmt.Sprint(len(s.Services)), fmt.Sprint(len(s.Tasks)), cli.Ago(n.CreatedAt),
				fmt.Sprint(n.Vni), fmt.Sprint(n.Mtu))
		}
		return t
	})
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func networkInspect() *cobra.Command {
	cmd := &cobra.Command{
		Use: "inspect STACK/NETWORK", Short: "List the services and tasks on a network, with their addresses",
		Args: cli.Exactly("a network, STACK/NETWORK"),
	}
	return clients.ListCommand(cmd, fetchNetwork, func(all []*api.NetworkStatus) *cli.Table {
		t := &cli.Table{Header: []string{"NAME", "ADDRESS", "NODE", "STATE"}}
		for _, s := range all[0].Services {
			t.Add(s.Id, s.Address, "everywhere", "virtual")
		}
		for _, x := range all[0].Tasks {
			t.Add(x.Id, x.Address, x.Node, x.State)
		}
		return t
	})
}

// fetchNetwork returns the one network that args name.
func fetchNetwork(ctx context.Context, client clients.Cluster, args []string) ([]*api.NetworkStatus, error) {
	all, err := fetchNetworks(ctx, client, nil)
	if err != nil {
		return nil, err
	}
	if len(all) == 0 {
		return nil, cli.Exit(2, fmt.Sprintf("orch: there is no network %q; the cluster has no networks", args[0]))
	}
	i := slices.IndexFunc(all, func(n *api.NetworkStatus) bool { return n.Network.Id == args[0] })
	if i < 0 {
		names := cli.Texts(all, func(n *api.NetworkStatus) string { return n.Network.Id })
		return nil, cli.Exit(2, fmt.Sprintf("orch: there is no network %q; there are: %s",
			args[0], strings.Join(names, ", ")))
	}
	return all[i : i+1], nil
}

func networkCheck() *cobra.Command {
	var from, output string
	cmd := &cobra.Command{
		Use: "check [--from NODE]", Short: "Check that nodes can reach each other", Args: cli.Exactly(),
		Long: `Check connectivity from every node, or from one, to all the others. The checks
cover clocks, published ports, the relay to tasks on other nodes, and the mesh
(with small and full-size packets). On each network, orch also resolves a name
from inside a task and sends an MTU-sized frame to tasks on the other nodes.
It connects from that task to another node's host, to test the path to the
outside, and reports DNS servers of the host that have stopped answering.
Exits with 0 if all checks pass, and with 1 if any fail; each failed check shows
the cause and what to do. A port that the host's firewall closes is only a note.`,
	}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, _ []string) error {
		r, err := clients.Call(cmd.Context(), client.CheckNetworks, &api.CheckNetworksRequest{From: from})
		if err != nil {
			return err
		}
		wrong := 0
		t := &cli.Table{Header: []string{"NODE", "TO", "WHAT", "", "FOUND"}}
		for _, f := range r.Findings {
			mark := "ok"
			if !f.Ok {
				mark = "WRONG"
				wrong++
			} else if f.Note {
				mark = "note"
			}
			t.Add(f.Node, f.Peer, f.What, mark, f.Text)
		}
		if output == "json" {
			err = cli.PrintMessages(cmd, r.Findings)
		} else {
			err = t.Print(cmd, output)
		}
		if err == nil && wrong > 0 {
			err = cli.Exit(1, fmt.Sprintf("orch: %d of %d checks failed", wrong, len(r.Findings)))
		}
		return err
	})
	cmd.Flags().StringVar(&from, "from", "", "only from this `node`")
	cli.OutputFlag(cmd, &output)
	return cmd
}
