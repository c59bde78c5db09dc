package draft

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state"
)

func TestWarnsThatRunningTasksDoNotSwitchNetworks(t *testing.T) {
	own := &api.NetworkSpec{Name: "back"}
	external := &api.NetworkSpec{Name: "back", External: true}
	for name, c := range map[string]struct {
		from, to       *api.NetworkSpec
		newTasksSwitch bool
	}{
		"to external":   {from: own, to: external},
		"from external": {from: external, to: own, newTasksSwitch: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHistory(t)
			draft := func(n *api.NetworkSpec, image string) *Draft {
				web := &api.ServiceSpec{
					Name: "web", Mode: api.ModeReplicated, Replicas: 1, Update: &api.RolloutPolicy{},
					Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image, Networks: []string{"back"}},
				}
				stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{web}, Networks: []*api.NetworkSpec{n}}
				d, err := h.b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: stack}})
				require.NoError(t, err)
				return d
			}
			deploy := func(n *api.NetworkSpec) (warnings string) {
				d := draft(n, "v1")
				if d.IsNeeded(h.b.View()) {
					h.commit(d, nil)
				}
				return strings.Join(d.Warnings, "\n")
			}
			requireOn := func(n *api.NetworkSpec) {
				t.Helper()
				require.Equal(t, 1, h.Serving("app/web"))
				for _, task := range h.b.View().TasksOf("app/web") {
					if state.Live(task) {
						require.Equal(t, n.External, task.Addresses["back"] == "")
					}
				}
			}
			require.Empty(t, deploy(c.from))
			require.Equal(t, c.newTasksSwitch, len(draft(c.to, "v2").Warnings) == 0)

			const advice = "`orch stack stop app`"
			require.Contains(t, deploy(c.to), advice)
			require.Contains(t, deploy(c.to), advice, "the warning stays until the tasks have switched")
			requireOn(c.from)

			require.NoError(t, h.SetStack("app", api.StackStop))
			require.NoError(t, h.Advance(time.Minute))
			require.Empty(t, deploy(c.to))
			requireOn(c.to)
			require.Equal(t, c.to.External, h.b.View().Service("app/web").Addresses["back"] == "")
			require.Empty(t, deploy(c.to))
		})
	}
}
