package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"orch/cmd/internal/bootstrap"
	"orch/cmd/internal/cli"
	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/prose"
)

// bootstrapCluster is a client that implements bootstrap.Cluster.
type bootstrapCluster struct{ client clients.Cluster }

func (c bootstrapCluster) Admit(ctx context.Context, a *api.AdmitRequest) (*api.Membership, error) {
	return clients.Call(ctx, c.client.Admit, a)
}

func (c bootstrapCluster) Info(ctx context.Context) (*api.InfoResponse, error) {
	return clients.Call(ctx, c.client.Info, &api.InfoRequest{})
}

func (c bootstrapCluster) Nodes(ctx context.Context) ([]*api.Node, error) {
	r, err := clients.Call(ctx, c.client.ListNodes, &api.ListNodesRequest{})
	return r.GetNodes(), err
}

func (c bootstrapCluster) UpdateNode(ctx context.Context, u *api.UpdateNodeRequest) error {
	_, err := clients.Call(ctx, c.client.UpdateNode, u)
	return err
}

func (c bootstrapCluster) RemoveNode(ctx context.Context, id string) error {
	_, err := clients.Call(ctx, c.client.DeleteNode, &api.DeleteNodeRequest{Node: id, Force: true})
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
	addresses := cli.Texts(f.Hosts, func(h *bootstrap.Host) string { return h.Address })
	cli.Announce(cmd, fmt.Sprintf("Cluster: the one on %s (%s)", place, prose.First(3, addresses)), place)
	return nil
}
