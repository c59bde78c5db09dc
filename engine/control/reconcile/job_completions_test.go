package reconcile_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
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
