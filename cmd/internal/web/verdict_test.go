package web

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/verdict"
)

// clusterWithVerdict returns a cluster in which shop and shop/web have a verdict. Their other fields look fine.
func clusterWithVerdict(health *api.HealthVerdict, change *api.ChangeVerdict) *clusterState {
	web := &api.ServiceStatus{
		Name: "web", State: api.ServiceRunning, Converged: true, Want: 2, Ready: 2, Health: health, Change: change,
	}
	return &clusterState{
		nodes: &api.ListNodesResponse{Nodes: []*api.Node{{Name: "n1"}}},
		stacks: []*api.StackStatus{
			{Stack: "shop", Converged: true, Health: health, Change: change, Services: []*api.ServiceStatus{web}},
			{Stack: "data", Services: []*api.ServiceStatus{{Name: "db"}}},
		},
	}
}

func TestBadgesAreTheEntriesOfTheTable(t *testing.T) {
	for _, entry := range verdict.Table {
		cause := &api.VerdictCause{}
		if len(entry.Causes) > 0 {
			cause.Code = entry.Causes[0]
		}
		health := &api.HealthVerdict{State: cmp.Or(entry.Health, api.HealthOK), Cause: cause}
		change := &api.ChangeVerdict{State: cmp.Or(entry.Change, api.ChangeNone), Cause: cause}
		want := verdict.Verdict{Health: health, Change: change}.Entry()

		card := stackCardOf(clusterWithVerdict(health, change).stack("shop"))
		require.Equal(t, badge{want.Badge, tone(want.Tone)}, card.State)
		require.Equal(t, card.State, card.Services[0].State)
	}
}

func TestPagesLeadToTheCause(t *testing.T) {
	cause := &api.VerdictCause{Code: api.CauseDependency, Text: "<b>down", Dependency: "data/db", Node: "n1"}
	cs := clusterWithVerdict(
		&api.HealthVerdict{State: api.HealthFailingClients, Cause: cause, Since: timestamppb.Now()},
		&api.ChangeVerdict{State: api.ChangeQueued})
	ofStack := stackVerdict(cs, cs.stack("shop")).Render()
	ofService := serviceVerdict(cs, "shop/web", nil).Render()
	for _, page := range []string{ofStack, ofService} {
		require.Regexp(t, `notice bad">\s*<div><strong>Health: failing its clients.*since \d`, page)
		require.Regexp(t, `notice busy">\s*<div><strong>Change: queued`, page)
		require.Contains(t, page, `href="/service/data/db"`)
		require.Contains(t, page, `href="/node/n1"`)
		require.Contains(t, page, "&lt;b&gt;down")
	}
}

func TestRoutesOnlyShowHealth(t *testing.T) {
	for health, want := range map[string]badge{
		api.HealthOK:             {"serving", good},
		api.HealthDegraded:       {"serving", good},
		api.HealthFailingClients: {"clients fail", bad},
		api.HealthDown:           {"down", bad},
		api.HealthAsleep:         {"asleep", idle},
	} {
		for _, change := range verdict.Changes {
			cs := clusterWithVerdict(&api.HealthVerdict{State: health}, &api.ChangeVerdict{State: change})
			require.Equal(t, want, cs.routeState(&api.RouteStatus{Service: "shop/web"}).State, change)
		}
	}
}

func TestPagesSayWhichRoutesAreClosed(t *testing.T) {
	const maintenance = "shop.test is in maintenance"
	cs := clusterWithVerdict(&api.HealthVerdict{State: api.HealthOK}, &api.ChangeVerdict{State: api.ChangeNone})
	cs.service("shop/web").Maintenance = maintenance
	require.Contains(t, stackVerdict(cs, cs.stack("shop")).Render(), maintenance)
	require.Contains(t, serviceVerdict(cs, "shop/web", nil).Render(), maintenance)
	require.Equal(t, maintenance, stackCardOf(cs.stack("shop")).Why)
	require.Equal(t, maintenance, serviceNote(cs.stack("shop"), cs.service("shop/web")))
}
