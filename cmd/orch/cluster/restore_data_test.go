package cluster

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// slowNode is a cluster with a volume and its backup. Its node is up, and has the next of some facts at each look, as
// when agent.awaitFirst has given up.
type slowNode struct {
	clients.Cluster
	facts []*api.NodeFacts
}

func (c *slowNode) ListNodes(
	context.Context, *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	n := &api.Node{Id: "new", Status: api.NodeUp, Facts: c.facts[0]}
	c.facts = c.facts[1:]
	return connect.NewResponse(&api.ListNodesResponse{Nodes: []*api.Node{n}}), nil
}

func (*slowNode) ListVolumes(
	context.Context, *connect.Request[api.ListVolumesRequest],
) (*connect.Response[api.ListVolumesResponse], error) {
	all := []*api.VolumeStatus{{Id: "shop/data", Row: &api.Volume{}}}
	return connect.NewResponse(&api.ListVolumesResponse{Volumes: all}), nil
}

func (*slowNode) ListBackups(
	context.Context, *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	all := []*api.BackupStatus{{Subject: "shop/data", Last: &api.Backup{}}}
	return connect.NewResponse(&api.ListBackupsResponse{Statuses: all}), nil
}

func (*slowNode) ListStacks(
	context.Context, *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	return connect.NewResponse(&api.ListStacksResponse{}), nil
}

func TestARestoreWaitsForTheFactsOfItsNodes(t *testing.T) {
	all := &api.NodeFacts{Restic: "0.14.0", Runtimes: []*api.RuntimeFacts{{Name: api.RuntimeProcess}}}
	for _, first := range []*api.NodeFacts{{Restic: all.Restic}, {Runtimes: all.Runtimes}} {
		r := &recovery{client: &slowNode{facts: []*api.NodeFacts{first, all}}}
		require.NoError(t, r.awaitNodes(t.Context()))
		require.Same(t, all, r.nodes[0].Facts)
	}
}
