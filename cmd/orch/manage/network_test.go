package manage

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

type clusterWithoutNetworks struct{ clients.Cluster }

func (clusterWithoutNetworks) ListNetworks(
	context.Context, *connect.Request[api.ListNetworksRequest],
) (*connect.Response[api.ListNetworksResponse], error) {
	return connect.NewResponse(&api.ListNetworksResponse{}), nil
}

func TestUnknownNetworkWithoutNetworks(t *testing.T) {
	_, err := fetchNetwork(t.Context(), clusterWithoutNetworks{}, []string{"back"})
	require.ErrorContains(t, err, `there is no network "back"; the cluster has no networks`)
}
