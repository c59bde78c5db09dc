package doctor

import (
	"context"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
)

// brokenCluster has a failed network check, and a failed release after one that succeeded.
type brokenCluster struct{ clients.Cluster }

func (brokenCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{Leader: "a"}), nil
}

func (brokenCluster) ListNodes(
	context.Context, *connect.Request[api.ListNodesRequest],
) (*connect.Response[api.ListNodesResponse], error) {
	return connect.NewResponse(&api.ListNodesResponse{Nodes: healthy().nodes}), nil
}

func (brokenCluster) ListBackups(
	context.Context, *connect.Request[api.ListBackupsRequest],
) (*connect.Response[api.ListBackupsResponse], error) {
	return connect.NewResponse(&api.ListBackupsResponse{}), nil
}

func (brokenCluster) ListRoutes(
	context.Context, *connect.Request[api.ListRoutesRequest],
) (*connect.Response[api.ListRoutesResponse], error) {
	return connect.NewResponse(&api.ListRoutesResponse{}), nil
}

func (brokenCluster) ListWebhooks(
	context.Context, *connect.Request[api.ListWebhooksRequest],
) (*connect.Response[api.ListWebhooksResponse], error) {
	return connect.NewResponse(&api.ListWebhooksResponse{}), nil
}

func (brokenCluster) ListStacks(
	context.Context, *connect.Request[api.ListStacksRequest],
) (*connect.Response[api.ListStacksResponse], error) {
	return connect.NewResponse(&api.ListStacksResponse{Stacks: []*api.StackStatus{
		{Stack: "shop", Failed: true, Outcome: api.OutcomeFailed},
	}}), nil
}

func (brokenCluster) ListReleases(
	context.Context, *connect.Request[api.ListReleasesRequest],
) (*connect.Response[api.ListReleasesResponse], error) {
	return connect.NewResponse(&api.ListReleasesResponse{Releases: []*api.Release{
		{Outcome: api.OutcomeFailed, Steps: []*api.ReleaseStep{{State: api.StepFailed}, {}}},
		{Outcome: api.OutcomeSucceeded},
	}}), nil
}

func (brokenCluster) CheckNetworks(
	context.Context, *connect.Request[api.CheckNetworksRequest],
) (*connect.Response[api.CheckNetworksResponse], error) {
	return connect.NewResponse(&api.CheckNetworksResponse{Findings: []*api.Finding{{Node: "a", What: "overlay"}}}), nil
}

func TestExamineCanSkipNetworks(t *testing.T) {
	hasNetworkFinding := func(options Options) (has bool) {
		report, err := Examine(t.Context(), brokenCluster{}, options)
		require.NoError(t, err)
		for _, f := range report.Findings {
			has = has || f.Code == CodeNetworkFailing
		}
		return has
	}
	require.True(t, hasNetworkFinding(Options{}))
	require.False(t, hasNetworkFinding(Options{SkipNetworks: true}))
}

func TestExamineFindsAReleaseToRollBackTo(t *testing.T) {
	report, err := Examine(t.Context(), brokenCluster{}, Options{})
	require.NoError(t, err)
	require.Equal(t, RemedyRollBackStack, report.Findings[len(report.Findings)-1].Remedy)
}
