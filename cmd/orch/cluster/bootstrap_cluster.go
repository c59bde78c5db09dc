package cluster

import (
	"context"
	"fmt"
	"strings"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"

	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// bootstrapCluster is a client that implements bootstrap.Cluster.
type bootstrapCluster struct{ client clients.Cluster }

func (c bootstrapCluster) Admit(ctx context.Context, a *api.AdmitRequest) (*api.Membership, error) {
	r, err := c.client.Admit(ctx, connect.NewRequest(a))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

func (c bootstrapCluster) Info(ctx context.Context) (*api.InfoResponse, error) {
	r, err := c.client.Info(ctx, connect.NewRequest(&api.InfoRequest{}))
	if err != nil {
		return nil, err
	}
	return r.Msg, nil
}

func (c bootstrapCluster) Nodes(ctx context.Context) ([]*api.Node, error) {
	r, err := c.client.ListNodes(ctx, connect.NewRequest(&api.ListNodesRequest{}))
	if err != nil {
		return nil, err
	}
	return r.Msg.Nodes, nil
}

func (c bootstrapCluster) UpdateNode(ctx context.Context, u *api.UpdateNodeRequest) error {
	_, err := c.client.UpdateNode(ctx, connect.NewRequest(u))
	return err
}

func (c bootstrapCluster) RemoveNode(ctx context.Context, id string) error {
	_, err := c.client.DeleteNode(ctx, connect.NewRequest(&api.DeleteNodeRequest{Node: id, Force: true}))
	return err
}

// announce names the cluster of --join, or else the hosts: only they know which cluster they are in.
func (f *bootstrapFlags) announce(cmd *cobra.Command, inventory string) error {
	if inventory == "-" {
		inventory = "standard input"
	}
	place := "the hosts from " + inventory
	if f.join != "" {
		t, err := clients.ContextTarget(f.join)
		if err == nil {
			cli.Announce(cmd, t.Line(), place)
		}
		return err
	}
	const shown = 3
	var addresses []string
	for _, h := range f.Hosts[:min(len(f.Hosts), shown)] {
		addresses = append(addresses, h.Address)
	}
	list := strings.Join(addresses, ", ")
	if len(f.Hosts) > shown {
		list += fmt.Sprintf(" and %d more", len(f.Hosts)-shown)
	}
	cli.Announce(cmd, fmt.Sprintf("Cluster: the one on %s (%s)", place, list), place)
	return nil
}
