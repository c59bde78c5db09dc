package event_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/monitor/event"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state"
)

func TestAReleaseThatIsHeldUpNeedsAnOperator(t *testing.T) {
	for name, c := range map[string]struct {
		disturb func(*simulate.World)
		want    string
	}{
		"the rollback works": {func(*simulate.World) {}, "rollback rolled_back"},
		"the rollback fails": {func(w *simulate.World) { w.Break("v1", "it broke", -1, -1) }, "needs_operator"},
		"an operator pauses": {func(w *simulate.World) { require.NoError(t, w.Signal("app/web", "pause")) }, ""},
	} {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		deploy := func(image string) {
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
				Name: "web", Mode: api.ModeReplicated, Replicas: 1,
				Task:   &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image},
				Update: &api.RolloutPolicy{Order: "stop-first", OnFailure: api.OnFailureRollback},
			}}}, "run")
			require.NoError(t, err)
		}
		deploy("v1")
		require.NoError(t, w.Advance(time.Minute))
		w.Break("v2", "it broke", -1, -1)
		deploy("v2")

		var got []string
		w.Committed = func(_ state.View, deltas []state.Delta) error {
			for _, d := range deltas {
				for _, e := range event.Describe(d) {
					if kind, ok := strings.CutPrefix(e.Type, "release."); ok {
						got = append(got, kind)
					}
				}
			}
			return nil
		}
		c.disturb(w)
		require.NoError(t, w.Advance(10*time.Minute))
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s: the release's events are %q, want %q", name, got, c.want)
		}
	}
}
