package draft

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
)

func TestPlausibleSize(t *testing.T) {
	w := simulate.New()
	check := func(replicas int32) error {
		web := &api.ServiceSpec{Name: "web", Replicas: replicas}
		return checkSize(w.State.View(), &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}})
	}
	require.NoError(t, check(100_000))
	require.ErrorContains(t, check(101_000), "more than the 100000 that one service may have in this cluster")
	scaled := &api.ServiceSpec{Name: "web", Replicas: 1, Autoscale: &api.AutoscaleSpec{Max: 101_000}}
	require.ErrorContains(t, checkSize(w.State.View(), &api.StackSpec{Services: []*api.ServiceSpec{scaled}}),
		"the max of autoscale is 101000")
	for i := range 101 {
		require.NoError(t, w.NodeUp(&api.Node{Id: fmt.Sprint("n", i)}))
	}
	require.NoError(t, check(101_000))
	require.Error(t, check(101_001))
}
