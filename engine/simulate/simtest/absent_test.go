package simtest_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/playbooks/eval"
)

// With one node absent from the start, and another that goes down meanwhile, a good version succeeds and a bad one is
// rolled back. Both nodes end up with the version of the others.
func TestStrategiesGoOnWithoutAbsentNodes(t *testing.T) {
	strategies := &eval.Strategies{}
	setAvailability := func(to string) func(*simulate.World, string) error {
		return func(w *simulate.World, node string) error { return w.NodeSet(node, &api.SetNode{Availability: to}) }
	}
	start := func(w *simulate.World, node string) error {
		return w.NodeUp(&api.Node{Id: node, Labels: map[string]string{"zone": "1"}})
	}
	absences := map[string]struct {
		begin, end func(*simulate.World, string) error
	}{
		"down":      {(*simulate.World).NodeDown, start},
		"no Docker": {(*simulate.World).DockerStops, (*simulate.World).DockerReturns},
		"paused":    {setAvailability(api.NodePause), setAvailability(api.NodeActive)},
	}
	for name, params := range libraryStrategies {
		for cause, absence := range absences {
			for image, outcome := range map[string]string{"v2": api.OutcomeSucceeded, "bad": api.OutcomeRolledBack} {
				t.Run(fmt.Sprintf("%s %s %s", name, cause, image), func(t *testing.T) {
					w := simulate.New()
					w.Strategy, w.Prober = strategies, simulate.PassingProber{}
					w.Break("bad", "it broke", 500*time.Millisecond, -1)
					for _, node := range []string{"a", "b", "c", "d"} {
						require.NoError(t, start(w, node))
					}
					text, err := json.Marshal(params)
					require.NoError(t, err)
					deploy := func(image string) {
						_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{{
							Name: "web", Mode: api.ModeGlobal, Task: &api.TaskSpec{Runtime: "docker", Image: image},
							Update: &api.RolloutPolicy{Strategy: "@orch//" + name, ParamsJson: string(text)},
						}}}, "run")
						require.NoError(t, err)
						require.NoError(t, w.Advance(time.Millisecond))
					}
					deploy("v1")
					require.NoError(t, absence.begin(w, "a"))
					require.NoError(t, w.Advance(time.Minute))
					deploy(image)
					require.NoError(t, w.NodeDown("d"))
					for range 20 {
						require.NoError(t, w.Advance(time.Minute))
						_ = w.Signal("app/web", api.SignalPromote) // refused unless the strategy waits for it
					}
					release := status.Release(w.State.View(), "app", 2, w.Now)
					require.Equal(t, outcome, release.Outcome, w.Show())
					if outcome == api.OutcomeSucceeded {
						require.True(t, release.Converged, w.Show())
						require.Regexp(t, `node "a" .*node "d" is down`, release.Reason)
					}
					require.False(t, status.Stack(w.State.View(), "app", w.Now).Converged)

					require.NoError(t, absence.end(w, "a"))
					require.NoError(t, start(w, "d"))
					require.NoError(t, w.Advance(time.Minute))
					require.EqualValues(t, 4, status.Stack(w.State.View(), "app", w.Now).Services[0].Updated, w.Show())
				})
			}
		}
	}
}
