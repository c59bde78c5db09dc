package rollout_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate/simtest"
)

func TestWindowsLeaveOutAnEarlierDeployment(t *testing.T) {
	const halfSlice = 2500 * time.Millisecond
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	deploy := func(image string) *api.Rollout {
		web := &api.ServiceSpec{
			Name: "web", Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
		}
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Settle())
		v := w.State.View()
		return v.Rollout(v.Service("app/web").RolloutId)
	}
	finish := func(r *api.Rollout) *api.Rollout {
		for r.Outcome == "" {
			require.NoError(t, w.Advance(time.Second))
			r = w.State.View().Rollout(r.Id)
		}
		return r
	}
	deploy("app:1")
	require.NoError(t, w.Advance(time.Minute))
	first := deploy("app:2")
	require.NoError(t, w.Advance(time.Minute))
	require.Equal(t, time.Minute+halfSlice, rollout.WholeWindow(w.State.View(), first, w.Now))

	back := finish(deploy("app:1"))
	require.Equal(t, api.OutcomeSucceeded, back.Outcome)
	again := finish(deploy("app:2"))
	sinceBack := w.Now.Sub(back.EndedAt.AsTime())
	require.Equal(t, sinceBack-halfSlice, rollout.WholeWindow(w.State.View(), again, w.Now))
}
