package dispatch_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/dispatch"
	"orch/engine/security/outbound"
	"orch/engine/state"
)

func TestNodesLearnWhoMayReachLinkLocal(t *testing.T) {
	bubble(t, func(t *testing.T, r *rig) {
		cluster := &api.Cluster{Id: "c", Version: state.CommandSet}
		r.do(&api.Command{Kind: &api.Command_PutCluster{PutCluster: cluster}})
		r.do(&api.Command{Kind: &api.Command_PutOperator{PutOperator: &api.Operator{
			Name: "team", Role: api.RoleDeploy, KeyDigest: "key", Stacks: []string{"web"},
		}}})
		r.confinedTo = "team"
		r.deploy(1)
		id := r.assign(1, "n1")
		a := r.follower("n1")
		expect := func(isBlocked bool) {
			m := a.endpoints()
			require.Equal(t, isBlocked, m.Endpoints[0].BlocksLinkLocal)
			require.Equal(t, isBlocked, m.Networks[0].BlocksLinkLocal)
			as := dispatch.Assignment(r.store.View(), r.key.Open, r.task(id))
			require.Equal(t, isBlocked, as.Networks[0].BlocksLinkLocal)
		}
		grant := func(grants ...string) {
			allowance := &api.Allowance{Holder: "team", Grants: grants}
			allowance.Epoch = r.store.View().Allowance("team").GetEpoch()
			r.do(&api.Command{Kind: &api.Command_PutAllowances{PutAllowances: &api.PutAllowances{
				Allowances: []*api.Allowance{allowance},
			}}})
		}
		expect(true)
		grant("link-local")
		expect(false)
		grant("gpu")
		expect(true)

		r.do(&api.Command{Kind: &api.Command_SetStack{SetStack: &api.SetStack{Name: "web", Action: "remove"}}})
		require.True(t, outbound.BlocksLinkLocal(r.store.View(), "web"), "while the tasks of a removed stack stop")
	})
}
