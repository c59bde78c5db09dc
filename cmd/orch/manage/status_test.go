package manage

import (
	"context"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/cmd/internal/render"
	"orch/engine/api"
)

type withoutReleases struct{ clients.Cluster }

func (withoutReleases) ListReleases(
	context.Context, *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	return connect.NewResponse(&api.ListReleasesResponse{}), nil
}

func TestStatusSaysThatOnlyNewTasksServe(t *testing.T) {
	const warning = "none of its regular tasks is ready, so its rollout's new ones get all requests"
	const reason = "waiting for an operator: orch rollout promote shop/web"
	stack := &api.StackStatus{Stack: "shop", Release: 2, Services: []*api.ServiceStatus{
		{
			Name: "web", Ready: 1, Want: 1, State: api.ServiceUpdating, Reason: reason,
			Warning: warning, OnlySurgeServes: true,
		},
	}}
	var out strings.Builder
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetOut(&out)
	require.NoError(t, printStackStatus(cmd, withoutReleases{}, stack))
	require.Contains(t, out.String(), warning+"; "+reason)

	_, why := render.StackState(stack)
	require.Equal(t, "web: "+warning+"; "+reason, why)
}
