package manage

import (
	"context"
	"fmt"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// shopWithPorts is a cluster with one stack, whose services are named for the protocols of their ports.
type shopWithPorts struct {
	clients.Cluster
	requests int
}

func (c *shopWithPorts) ListServices(
	_ context.Context, r *connect.Request[api.ListServicesRequest],
) (*connect.Response[api.ListServicesResponse], error) {
	c.requests++
	if r.Msg.Stack != "shop" {
		return nil, connect.NewError(connect.CodeNotFound, nil)
	}
	shop := &api.StackStatus{}
	for _, protocol := range []string{api.ProtocolTCP, api.ProtocolHTTP} {
		port := &api.PortSpec{Publish: 80, Protocol: protocol, Mode: api.PortIngress}
		shop.Services = append(shop.Services, &api.ServiceStatus{Name: protocol, Ports: []*api.PortSpec{port}})
	}
	return connect.NewResponse(&api.ListServicesResponse{Stacks: []*api.StackStatus{shop}}), nil
}

func TestFiguresOfTCPPortsGetANote(t *testing.T) {
	cluster := &shopWithPorts{}
	known := tcpServices{}
	note, err := known.note(t.Context(), cluster, []string{"shop/http", "removed/web"})
	require.NoError(t, err)
	require.Empty(t, note)

	note, err = known.note(t.Context(), cluster, []string{"shop/http", "shop/tcp", "removed/web"})
	require.NoError(t, err)
	require.Contains(t, note, "On the tcp ports of shop/tcp, these figures only show")
	require.Equal(t, 2, cluster.requests, "each stack is looked up once")
}

func TestTheNoteSaysThatItHasLeftStacksOut(t *testing.T) {
	var ids []string
	for i := range maxTCPStacks {
		ids = append(ids, fmt.Sprintf("removed%d/web", i))
	}
	known := tcpServices{}
	note, err := known.note(t.Context(), &shopWithPorts{}, append(ids, "shop/tcp"))
	require.NoError(t, err)
	require.Contains(t, note, "On tcp ports, these figures only show")

	note, err = known.note(t.Context(), &shopWithPorts{}, append(ids, "shop/tcp"))
	require.NoError(t, err)
	require.Contains(t, note, "On the tcp ports of shop/tcp, these figures only show")
}
