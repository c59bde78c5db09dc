package simtest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/simulate"
	"orch/engine/state"
	"orch/playbooks/eval"
)

// At each entry of a rollout with one of the library's strategies, the preview lists the ops that really follow.
func TestPreviewsComeTrue(t *testing.T) {
	strategies := &eval.Strategies{}
	texts := func(ops []*api.Op) (all []string) {
		for _, op := range ops {
			all = append(all, fmt.Sprint(op.Seq, " ", rollout.Text(op)))
		}
		return all
	}
	for name, params := range map[string]string{
		"rollout.star:rolling":         `{"delay": "1s"}`,
		"rollout.star:canary":          `{"bake": "2s", "promote": true}`,
		"rollout.star:blue_green":      `{"bake": "2s", "promote": true}`,
		"traffic.star:weighted_canary": `{"weights": [25, 50], "interval": "10s", "samples": 2}`,
		"traffic.star:dark_launch":     `{"bake": "2s", "promote": true, "mirror": "10%"}`,
	} {
		t.Run(name, func(t *testing.T) {
			w := simulate.New()
			w.Strategy, w.Prober = strategies, simulate.PassingProber{}
			require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
			deploy := func(image string) {
				_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
					Name: "web", Mode: api.ModeReplicated, Replicas: 3,
					Task:   &api.TaskSpec{Runtime: "docker", Image: image},
					Update: &api.RolloutPolicy{Strategy: "@orch//" + name, ParamsJson: params},
				}}}, "run")
				require.NoError(t, err)
				require.NoError(t, w.Advance(time.Hour))
			}
			deploy("v1")
			type moment struct {
				view state.View
				now  time.Time
			}
			var moments []moment
			w.Committed = func(v state.View, _ []state.Delta) error {
				moments = append(moments, moment{v, w.Now})
				return nil
			}
			deploy("v2")
			_ = w.Signal("app/web", "promote") // where it waits for that
			require.NoError(t, w.Advance(time.Hour))
			ended := w.State.View().Rollout(w.State.View().Service("app/web").RolloutId)
			require.Equal(t, api.OutcomeSucceeded, ended.Outcome)
			for _, m := range moments {
				got, err := simulate.Coming(t.Context(), m.view, m.view.Service("app/web"), strategies, m.now)
				require.NoError(t, err)
				past := len(m.view.Rollout(ended.Id).Journal)
				require.Equal(t, texts(ended.Journal[past:]), texts(got.Ops), "after %d ops", past)
				require.Equal(t, api.OutcomeSucceeded, got.Outcome, got.Reason)
			}
		})
	}
}
