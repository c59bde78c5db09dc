package clusterapi

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/security/ca"
	"orch/engine/state"
)

// Of the nodes of historyCluster, n1 answers, n2 is too old, n3 never answers, and n4 is down.
var historyNodes = answering{"2": nil, "1": {History: &api.NodeHistory{
	Host: []*api.HostPoint{{Seconds: 300}},
	Versions: []*api.VersionHistory{
		{Service: "bank/web", Version: "v", Points: []*api.VersionPoint{{Tasks: 1, TaskMemoryPeak: 2 << 20}}},
		{Service: "shop/web", Version: "v", Points: []*api.VersionPoint{{Tasks: 1, TaskMemoryPeak: 2 << 20}}},
	},
}}}

var shopTeam = ca.Identity{Role: ca.Operator, ID: "team"}

func limitedStack(name string, limit int64) *api.StackSpec {
	task := &api.TaskSpec{Runtime: api.RuntimeProcess, Resources: &api.Resources{MemoryLimit: limit}}
	web := &api.ServiceSpec{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task}
	return &api.StackSpec{Name: name, Services: []*api.ServiceSpec{web}}
}

func historyCluster(t *testing.T) state.View {
	commands := []*api.Command{
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "1", Name: "n1", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "2", Name: "n2", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "3", Name: "n3", Status: api.NodeUp}}},
		{Kind: &api.Command_PutNode{PutNode: &api.Node{Id: "4", Name: "n4", Status: api.NodeDown}}},
		{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
			Name: "team", KeyDigest: "key", Role: api.RoleDeploy, Stacks: []string{"shop"},
		}}},
	}
	for _, name := range []string{"bank", "shop"} {
		commands = append(commands, &api.Command{Kind: &api.Command_PutRelease{PutRelease: &api.PutRelease{
			Release: &api.Release{Stack: name, Spec: limitedStack(name, 0)}, Versions: map[string]string{"web": "v"},
		}}})
	}
	s := state.New()
	for i, c := range commands {
		c.Version = state.CommandSet
		require.NoError(t, s.Apply(uint64(i+1), c).Err)
	}
	return s.View()
}

func TestHistoryNamesMissingNodesAndHidesOtherTeams(t *testing.T) {
	v := historyCluster(t)
	synctest.Test(t, func(t *testing.T) {
		selection, err := selectHistory(v, shopTeam, &api.GetHistoryRequest{})
		require.NoError(t, err)
		got := gatherHistory(t.Context(), v, historyNodes, selection, reportLimits)
		require.Equal(t, map[string]string{
			"n2": "its agent is too old to answer this", "n3": "it did not answer within 10s", "n4": "it is down",
		}, got.Silent)
		require.Len(t, got.Nodes, 1)
		require.Len(t, got.Services, 1)
		require.Equal(t, "shop/web", got.Services[0].Service)
		require.Len(t, got.Services[0].Points, 1)
	})
}

func TestRefusedHistoryRequests(t *testing.T) {
	v := historyCluster(t)
	for request, want := range map[*api.GetHistoryRequest]connect.Code{
		{Stack: "bank"}:                    connect.CodePermissionDenied,
		{Service: "bank/web"}:              connect.CodePermissionDenied,
		{Stack: "none"}:                    connect.CodeNotFound,
		{Service: "shop/none"}:             connect.CodeNotFound,
		{Node: "none"}:                     connect.CodeNotFound,
		{Stack: "shop", Node: "n1"}:        connect.CodeInvalidArgument,
		{MaxSteps: 1001}:                   connect.CodeInvalidArgument,
		{Last: durationpb.New(-time.Hour)}: connect.CodeInvalidArgument,

		{Last: durationpb.New(api.HistoryKept + time.Hour)}: connect.CodeInvalidArgument,
	} {
		_, err := selectHistory(v, shopTeam, request)
		require.Equal(t, want, connect.CodeOf(err), request)
	}
}

func TestMemoryLimitWarningsDoWithoutMissingNodes(t *testing.T) {
	v := historyCluster(t)
	synctest.Test(t, func(t *testing.T) {
		ctx := ca.With(context.Background(), shopTeam)
		require.Len(t, memoryLimitWarnings(ctx, v, historyNodes, limitedStack("shop", 1<<20)), 1)
		// With nil, any question to a node would panic.
		require.Empty(t, memoryLimitWarnings(ctx, v, nil, limitedStack("bank", 1<<20)), "it is another team's")
		require.Empty(t, memoryLimitWarnings(ctx, v, nil, limitedStack("shop", 0)), "it has no limit")
	})
}
