package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/cmd/internal/wait"
	"orch/engine/api"
	"orch/engine/api/apiconnect"
)

// nodeUpdate returns a command that changes the availability or the role of nodes. done ends "Node n1 is …".
func nodeUpdate(use, short string, change *api.UpdateNodeRequest, done string) *cobra.Command {
	cmd := &cobra.Command{Use: use + " NODE...", Short: short, Args: cli.AtLeastOne("a node")}
	cmd.RunE = clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
		for _, name := range args {
			request := &api.UpdateNodeRequest{Node: name, Availability: change.Availability, Role: change.Role}
			r, err := clients.Call(cmd.Context(), client.UpdateNode, request)
			if err != nil {
				return err
			}
			if change.Role != "" {
				if err := waitForRole(cmd.Context(), client, r.Node, change.Role); err != nil {
					return err
				}
			}
			fmt.Fprintf(cmd.OutOrStdout(), "Node %s is %s.\n", r.Node.Name, done)
		}
		if change.Role != "" {
			printQuorum(cmd.Context(), cmd.OutOrStdout(), client)
		}
		return nil
	})
	return cmd
}

// roleTimeout is how long a change of role may take.
const roleTimeout = 60 * time.Second

// waitForRole waits until a node's engine votes, or until the node has no engine any more.
func waitForRole(ctx context.Context, client clients.Cluster, n *api.Node, role string) error {
	why, state := "", ""
	err := wait.For(ctx, roleTimeout, 50*time.Millisecond, func(ctx context.Context) bool {
		r, err := client.Info(ctx, connect.NewRequest(&api.InfoRequest{}))
		if err != nil {
			why = clients.Explain(err)
			// This host may have demoted itself.
			return role != api.RoleEngine && apiconnect.ReasonOf(err) == api.ReasonWorker
		}
		why = r.Header().Get(api.StaleHeader)
		if why != "" { // a stale response may predate the change
			return false
		}
		state = ""
		for _, e := range r.Msg.Engines {
			if e.NodeId == n.Id {
				state, why = e.State, e.Reason
			}
		}
		if role == api.RoleEngine {
			return state == api.EngineVoter || state == api.EngineLeader
		}
		return state == ""
	})
	if err != nil && role == api.RoleEngine && state == api.EngineJoining {
		why += "; it keeps trying, and `orch cluster info` shows when it votes"
	}
	if err != nil {
		return fmt.Errorf("node %q did not take on its new role: %s", n.Name, why)
	}
	return nil
}

func nodeLabel() *cobra.Command {
	return &cobra.Command{
		Use: "label NODE KEY=VALUE... KEY-...", Short: "Set or remove labels of a node", Args: cli.AtLeastOne("a node"),
		Long: `Set the labels that services use to select nodes (node.labels.disk == "ssd").
KEY- removes a label. Tasks that may no longer run on the node are first
replaced on others, then stopped.

The label mesh-relay=yes lets a node forward packets between nodes behind
different NATs. It needs UDP port 4748 and can't read the packets.`,
		Example: "  orch node label n1 disk=ssd zone=a\n  orch node label n1 disk-",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			changes, err := labelChanges(args[1:])
			if err != nil {
				return err
			}
			request := &api.UpdateNodeRequest{Node: args[0], Labels: changes}
			r, err := clients.Call(cmd.Context(), client.UpdateNode, request)
			if err != nil {
				return err
			}
			return cli.Report(cmd, nil, "Node %s: %s", r.Node.Name, labels(r.Node.Labels))
		}),
	}
}

// labelChanges returns the labels that arguments set (KEY=VALUE) or remove (KEY-, an empty value).
func labelChanges(args []string) (map[string]string, error) {
	changes := map[string]string{}
	for _, a := range args {
		key, value, ok := strings.Cut(a, "=")
		switch {
		case ok && key != "" && value != "":
			changes[key] = value
		case !ok && strings.HasSuffix(a, "-") && len(a) > 1:
			changes[strings.TrimSuffix(a, "-")] = ""
		default:
			return nil, cli.Exit(2, fmt.Sprintf("orch: %q: want KEY=VALUE, or KEY- to remove a label", a))
		}
	}
	if len(changes) == 0 {
		return nil, cli.Exit(2, "orch: `orch node label` needs KEY=VALUE or KEY-")
	}
	return changes, nil
}

func nodePublicAddress() *cobra.Command {
	return &cobra.Command{
		Use: "public-address NODE ADDRESS", Short: "Set the address at which operators and clients reach a node",
		Args: cli.Exactly("a node", "an IP address, a hostname or "+api.NoPublicAddress),
		Long: `Set the public address of a node whose own address is private, as on most cloud
servers. Contexts, ` + "`orch route check`" + ` and advice about DNS use it. Nodes keep
reaching each other at their own addresses. ADDRESS is an IP address, a
hostname, or "none".

Bootstrap takes the public address from the inventory. It only replaces one that
you have set here if the host's line has public=.`,
		Example: "  orch node public-address n1 203.0.113.11\n" +
			"  orch node public-address n1 203.0.113.11 --context ssh://ubuntu@203.0.113.11",
		RunE: clients.WithCluster(func(cmd *cobra.Command, client clients.Cluster, args []string) error {
			address, err := api.ParsePublicAddress(args[1])
			if err != nil {
				return cli.Exit(2, "orch: "+err.Error())
			}
			request := &api.UpdateNodeRequest{Node: args[0], PublicAddress: address}
			r, err := clients.Call(cmd.Context(), client.UpdateNode, request)
			if err == nil && r.Node.GetPublicAddress() == nil {
				return errors.New("the cluster's engines are too old for public addresses: run `orch upgrade` first")
			}
			if err != nil {
				return err
			}
			// The address is stored, so a failure to list the nodes only costs the warning.
			nodes, _ := clients.Call(cmd.Context(), client.ListNodes, &api.ListNodesRequest{})
			if doubt := doubtAboutPublicAddress(r.Node, nodes.GetNodes()); doubt != "" {
				fmt.Fprintf(cmd.ErrOrStderr(), "Warning: %s. If that is a mistake, run the command again with "+
					"another address, or with %q.\n", doubt, api.NoPublicAddress)
			}
			return cli.Report(cmd, nil, "Public address of node %s: %s", args[0], address.Text())
		}),
	}
}

// doubtAboutPublicAddress returns why a node's public address is probably a mistake, or "". Such an address isn't
// refused, because a tunnel may end on the operator's machine, and nodes may share the address of a router.
func doubtAboutPublicAddress(n *api.Node, all []*api.Node) string {
	host := n.GetPublicAddress().GetHost()
	if host == "" {
		return ""
	}
	if net.ParseIP(host).IsLoopback() || strings.EqualFold(host, "localhost") {
		return fmt.Sprintf("%s is a loopback address, so other machines can't reach node %s there", host, n.Name)
	}
	for _, other := range all {
		hasAddress := other.GetPublicAddress().GetHost() == host || other.GetFacts().GetAddress() == host
		if other.Id != n.Id && hasAddress {
			return fmt.Sprintf("%s is also the address of node %s", host, other.Name)
		}
	}
	return ""
}
