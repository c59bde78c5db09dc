package access_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/security/access"
	"orch/engine/security/ca"
	"orch/engine/state"
)

func TestAllowsAgreesWithTheEngine(t *testing.T) {
	service := api.File_engine_api_cluster_proto.Services().ByName("ClusterService")
	procedures := []string{"", "/unknown"}
	for i := range service.Methods().Len() {
		procedures = append(procedures, "/"+string(service.FullName())+"/"+string(service.Methods().Get(i).Name()))
	}
	id := ca.Identity{Role: ca.Operator, ID: "ann", Key: "key", Verified: true}
	for _, o := range []*api.Operator{
		{Role: api.RoleView}, {Role: api.RoleDeploy}, {Role: api.RoleAdmin},
		{Role: api.RoleDeploy, Stacks: []string{"sh*"}}, {Role: api.RoleDeploy, Stacks: []string{"*"}},
	} {
		s := state.New()
		o.Name, o.KeyDigest = id.ID, id.Key
		require.NoError(t, s.Apply(1, &api.Command{Kind: &api.Command_PutOperator{PutOperator: o}}).Err)
		for _, procedure := range procedures {
			for _, stack := range []string{"", "shop", "blog"} {
				want := access.Check(s.View(), id, procedure) == nil && access.MayChange(s.View(), id, stack) == nil
				got := access.Allows(o.Role, o.Stacks, procedure, stack)
				require.Equal(t, want, got, "%v %s %q", o, procedure, stack)
			}
		}
	}
}
