package control_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

// TestRebalanceKeepsMinAvailable checks that no task stops first for a move while its service can spare none, even if
// the move was requested when it could.
func TestRebalanceKeepsMinAvailable(t *testing.T) {
	w := simtest.New()
	apply := func(minAvailable string) {
		svc := &api.ServiceSpec{
			Name: "db", Mode: "replicated", Replicas: 2, Task: &api.TaskSpec{Runtime: "docker", Image: "v1"},
			Update: &api.RolloutPolicy{Order: api.OrderStopFirst, MinAvailable: minAvailable},
		}
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{svc}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	apply("1")
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	moves, err := w.Rebalance()
	require.NoError(t, err)
	require.Len(t, moves, 1)
	task := moves[0].TaskId

	apply("2")
	require.True(t, state.Serving(w.State.View().Task(task)), w.Show())
	moves, skipped := schedule.Rebalance(w.State.View(), "", w.Now)
	require.Empty(t, moves)
	require.Contains(t, skipped["app/db"], "min_available")

	apply("1")
	require.False(t, state.Serving(w.State.View().Task(task)), w.Show())
}

// A move that starts its new task first waits while a task that was scaled away uses up max_surge.
func TestRebalanceKeepsMaxSurge(t *testing.T) {
	w := simtest.New()
	scale := func(replicas int32) {
		svc := mounting("web", replicas)
		svc.Update = &api.RolloutPolicy{Order: api.OrderStartFirst, MaxSurge: "1"}
		_, err := w.Apply(stackWith(svc), "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	scale(4)
	require.NoError(t, w.NodeUp(&api.Node{Id: "b"}))
	_, err := w.Rebalance()
	require.NoError(t, err)
	w.Committed = func(v state.View, _ []state.Delta) error {
		require.LessOrEqual(t, v.LiveOn("a")+v.LiveOn("b"), 4)
		return nil
	}
	scale(3)
	require.Equal(t, 1, w.State.View().LiveOn("b"))
}
