package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate/simtest"
)

// A node has only one slot for the surges of a global service, so a second surge must not wait for it.
func TestASurgeDoesNotWaitForTheNodesOfAnother(t *testing.T) {
	ops := []*api.Op{
		{Kind: api.OpSurge, Group: "first", Count: 1},
		{Kind: api.OpSurge, Group: "second", Count: 2},
		{Kind: api.OpSucceed},
	}
	w := simtest.New()
	w.Strategy = strategy(func(q rollout.Question) (*api.Op, error) { return ops[len(q.Journal)-1], nil })
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	for _, image := range []string{"v1", "v2"} {
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeGlobal, Update: &api.RolloutPolicy{MaxSurge: "5"},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
		}}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.Equal(t, "there are only 1 nodes for it, not 2", journal(w)[2].Reason)
}
