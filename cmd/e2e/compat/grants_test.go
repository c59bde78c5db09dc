package compat

import (
	"os"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/cmd/e2e/inprocess"
	"orch/engine/api"
	"orch/engine/clusterapi"
	"orch/engine/security/ca"
	"orch/engine/security/grants"
	"orch/playbooks/eval"
)

// What the stacks of an operator who is limited to stacks used before the upgrade becomes its grants, and nothing else
// does. write-teams-fixture.sh writes the backup.
func TestGrantsAreInherited(t *testing.T) {
	t.Parallel()
	f := fixtureOfBackup(t, "testdata/teams/5521930.backup")
	playbook, err := os.ReadFile("testdata/teams/shop.star")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(f.path("playbooks/shop.star"), playbook, 0o600))
	f.then(t, func(t *testing.T) {
		f.serve(t)
		before, upgrade := f.View(), grants.Upgrade{Key: f.key}
		f.deploysOnlyWhatItUsed(t)
		commands, _ := upgrade.Next(f.View(), f.written)
		require.Len(t, commands, 1)
		commands[0].Time = timestamppb.New(f.written)
		_, err := f.Propose(t.Context(), commands[0])
		require.NoError(t, err)
		commands, _ = upgrade.Next(f.View(), f.written)
		require.Empty(t, commands)
		require.Equal(t, before.Services(), f.View().Services())

		got := map[string][]string{}
		for _, a := range f.View().Allowances() {
			require.Equal(t, a.Grants, a.Inherited)
			got[a.Holder] = a.Grants
		}
		with := func(bind string) []string {
			return []string{
				bind, "cap:NET_ADMIN", "process", "registry:example.com", "secret:token",
				"url:http://prometheus.example.test:9090", "url:https://chat.example.test",
			}
		}
		require.Equal(t, map[string][]string{
			"ci": with("bind:/srv/shop"), "group:dev-*": with("bind:/srv/dev"),
		}, got)

		f.deploysOnlyWhatItUsed(t)

		out, _ := f.orch(t, "none", "doctor") // it has no node that is up
		require.Contains(t, out, "Note: ci inherited 7 grants in the upgrade")
		require.Contains(t, out, "process (root on the nodes")
		require.Contains(t, out, "To confirm: orch operator allow 'group:dev-*' bind:/srv/dev cap:NET_ADMIN")
		out, err = f.orch(t, "none", "operator", "disallow", "group:dev-*", "process")
		require.NoError(t, err)
		require.Contains(t, out, "Stack dev-web still uses process")
		require.NotContains(t, out, "shop-web")
	})
}

// deploysOnlyWhatItUsed checks that the operator ci can plan its stack again, but not with another folder.
func (f *fixture) deploysOnlyWhatItUsed(t *testing.T) {
	strategy := &eval.Strategies{MaxTime: time.Hour}
	server := &clusterapi.Server{
		Store: f, Key: f.key, Evaluator: inprocess.Evaluator{}, Strategy: strategy, Nodes: noAgents{},
	}
	ctx := ca.With(t.Context(), ca.Identity{Role: ca.Operator, ID: "ci", Level: api.RoleDeploy, Verified: true})
	plan := func(params string) error {
		bundle := f.View().Bundle(f.View().Releases("shop-web")[0].BundleHash)
		_, err := server.Plan(ctx, connect.NewRequest(&api.PlanRequest{Bundle: bundle, ParamsJson: params}))
		return err
	}
	require.NoError(t, plan(`{"tag": "2"}`))
	for _, folder := range []string{"/srv/old", "/srv/other", "/srv/shop/link"} {
		require.ErrorContains(t, plan(`{"folder": "`+folder+`"}`), "orch operator allow ci bind:"+folder)
	}
}
