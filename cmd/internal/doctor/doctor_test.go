package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/engine/monitor/problem"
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
	return connect.NewResponse(&api.ListNodesResponse{Nodes: []*api.Node{{Name: "a", Status: api.NodeUp}}}), nil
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

func (brokenCluster) ListImageStandings(
	context.Context, *connect.Request[api.ListImageStandingsRequest],
) (*connect.Response[api.ListImageStandingsResponse], error) {
	return connect.NewResponse(&api.ListImageStandingsResponse{}), nil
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
			has = has || f.Code == problem.CodeNetworkFailing
		}
		return has
	}
	require.True(t, hasNetworkFinding(Options{}))
	require.False(t, hasNetworkFinding(Options{SkipNetworks: true}))
}

func TestExamineFindsAReleaseToRollBackTo(t *testing.T) {
	report, err := Examine(t.Context(), brokenCluster{}, Options{})
	require.NoError(t, err)
	require.Equal(t, problem.RemedyRollBackStack, report.Findings[len(report.Findings)-1].Remedy)
}

// viewedCluster is a brokenCluster as a viewer sees it.
type viewedCluster struct{ brokenCluster }

func (viewedCluster) Info(
	context.Context, *connect.Request[api.InfoRequest],
) (*connect.Response[api.InfoResponse], error) {
	return connect.NewResponse(&api.InfoResponse{Leader: "a", Role: api.RoleView}), nil
}

func TestAReportIsForItsReader(t *testing.T) {
	report, err := Examine(t.Context(), viewedCluster{}, Options{})
	require.NoError(t, err)
	require.False(t, report.ForAdmin)
	require.Contains(t, report.Findings[0].Advice, "pass this on to an admin: ")
}

func TestLargeClustersAreSampled(t *testing.T) {
	var nodes []*api.Node
	for i := range 200 {
		nodes = append(nodes, &api.Node{Name: fmt.Sprint(i), Status: api.NodeUp})
	}
	if some := sample(nodes[:maxCheckedNodes]); some != nil {
		t.Errorf("only %v check", some)
	}
	if got, want := strings.Join(sample(nodes), " "), "0 20 40 60 80 100 120 140 160 180"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
