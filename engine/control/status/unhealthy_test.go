package status_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/rollout"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
)

func TestACheckThatNeverPassesIsExplainedForCompose(t *testing.T) {
	for project, times := range map[string]int{"app": 1, "": 0} {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		deploy := func(image string) {
			s := web(1)
			s.ComposeProject, s.Task.Image = project, image
			_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{s}}, "run")
			require.NoError(t, err)
		}
		expect := func(after time.Duration, want int) {
			t.Helper()
			require.NoError(t, w.Advance(after))
			reason := status.Stack(w.State.View(), "app", w.Now).Services[0].Reason
			require.Equal(t, want, strings.Count(reason, rollout.UnlikeCompose), "project %q: %s", project, reason)
		}
		w.Hold("app/web", api.TaskState_TASK_STATE_RUNNING)
		deploy("v1")
		expect(time.Second, 0)
		expect(2*time.Minute, times)
		w.EndHold("app/web")
		expect(time.Minute, 0)

		w.Hold("app/web", api.TaskState_TASK_STATE_RUNNING)
		deploy("v2")
		expect(time.Hour, times) // the update has failed
	}
}
