package status_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
)

func TestAServiceWarnsUntilItsNetworkHasSwitched(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	warningWith := func(network *api.NetworkSpec) string {
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1", Networks: []string{network.Name}},
		}
		stack := &api.StackSpec{Name: "app", Networks: []*api.NetworkSpec{network}, Services: []*api.ServiceSpec{web}}
		_, err := w.Apply(stack, "run")
		require.NoError(t, err)
		require.NoError(t, w.Settle())
		v := w.State.View()
		return status.Service(v, v.Service("app/web"), w.Now).Warning
	}
	require.Empty(t, warningWith(&api.NetworkSpec{Name: "proxy"}))
	require.Contains(t, warningWith(&api.NetworkSpec{Name: "proxy", External: true}), "`orch stack stop app`")
	require.Empty(t, warningWith(&api.NetworkSpec{Name: "proxy"}))
}
