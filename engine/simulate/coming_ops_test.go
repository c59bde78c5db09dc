package simulate_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/playbooks/eval"
)

func TestAPreviewThatTimesOutDoesNotPredictTheEarlierPause(t *testing.T) {
	w := simulate.New()
	w.Strategy = &eval.Strategies{}
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	for _, image := range []string{"v1", "v2"} {
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
			Name: "web", Mode: api.ModeReplicated, Replicas: 2,
			Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
			Update: &api.RolloutPolicy{Delay: durationpb.New(time.Hour)},
		}}}, "run")
		require.NoError(t, err)
		require.NoError(t, w.Advance(time.Minute))
	}
	require.NoError(t, w.Signal("app/web", api.SignalPause))

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	v := w.State.View()
	got, err := simulate.Coming(ctx, v, v.Service("app/web"), w.Strategy, w.Now)
	require.NoError(t, err)
	require.Empty(t, got.Outcome)
	require.Equal(t, "the simulation of further steps takes too long", got.Reason)
}
