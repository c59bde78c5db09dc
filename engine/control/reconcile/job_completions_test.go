package reconcile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func TestLoweringTheParallelismOfARunStartsNoTasks(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "1", Name: "n1"}))
	for _, policy := range []*api.JobPolicy{{Completions: 9, Parallelism: 3}, {Completions: 9, Parallelism: 1}} {
		policy.Schedule = "* * * * *"
		_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{
			Name: "load", Mode: api.ModeJob, Replicas: 1, Job: policy,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
		}}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(2*time.Minute))
		require.Equal(t, 3, w.State.View().LiveOn("1"))
	}
}

// A job with retries may run twice after the loss of a node, but its runs still don't overlap.
func TestRunsDoNotOverlapAcrossSlots(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "1", Name: "n1"}))
	w.Committed = func(v state.View, _ []state.Delta) error {
		runs := map[uint64]bool{}
		for _, task := range v.Tasks() {
			if state.MayRun(task) {
				runs[task.Run] = true
			}
		}
		require.LessOrEqual(t, len(runs), 1)
		return nil
	}
	for _, image := range []string{"v1", "v2"} {
		_, err := w.Apply(&api.StackSpec{Name: "s", Services: []*api.ServiceSpec{{
			Name: "load", Mode: api.ModeJob, Replicas: 1, Job: &api.JobPolicy{Completions: 2, Retries: 1},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
		}}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
		require.Equal(t, 1, w.State.View().LiveOn("1"))
	}
}
