package draft

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

func TestAJobThatFailsAtTheStartIsRepeatedByTheSamePlaybook(t *testing.T) {
	h := newHistory(t)
	declare := func(keepStopped bool) (*Draft, error) {
		task := func(image string) *api.TaskSpec { return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image} }
		stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
			{Name: "migrate", Mode: api.ModeJob, Task: task("bad"), Job: &api.JobPolicy{OnDemand: true}},
			{
				Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task("v1"),
				Update: &api.RolloutPolicy{Before: []string{"migrate"}},
			},
		}}
		release := &api.Release{Stack: "app", Spec: stack, CausePhrase: phrase.Run}
		return h.b.complete(t.Context(), &Draft{Release: release, KeepStopped: keepStopped})
	}
	h.commit(declare(true))
	require.False(t, hasStuckRelease(h.b.View(), "app"))

	require.NoError(t, h.SetStack("app", api.StackStart))
	require.NoError(t, h.Advance(time.Minute))
	require.Empty(t, h.b.View().TasksOf("app/web"))
	require.True(t, hasStuckRelease(h.b.View(), "app"))

	h.commit(declare(false))
	require.EqualValues(t, 2, h.b.View().Service("app/migrate").Run.Number)
}

func TestAStoppedStackSkipsNoJobOfAStrategy(t *testing.T) {
	h := newHistory(t)
	declare := func(image, strategy string) (*Draft, error) {
		task := func() *api.TaskSpec { return &api.TaskSpec{Runtime: api.RuntimeDocker, Image: image} }
		stack := &api.StackSpec{Name: "app", Services: []*api.ServiceSpec{
			{Name: "expand", Mode: api.ModeJob, Task: task(), Job: &api.JobPolicy{OnDemand: true}},
			{Name: "web", Mode: api.ModeReplicated, Replicas: 1, Task: task(), Update: &api.RolloutPolicy{}},
		}}
		stack.Services[1].Update.Strategy = strategy
		if strings.HasSuffix(strategy, "expand_contract") {
			stack.Services[1].Update.ParamsJson = `{"expand":"expand"}`
		}
		return h.b.complete(t.Context(), &Draft{Release: &api.Release{Stack: "app", Spec: stack}})
	}
	h.commit(declare("v1", ""))
	require.NoError(t, h.SetStack("app", api.StackStop))

	d, err := declare("v2", "")
	require.NoError(t, err)
	require.Empty(t, d.Warnings)
	const strategy = "@orch//database.star:expand_contract"
	_, err = declare("v1", strategy)
	require.NoError(t, err, "the version is the same")
	_, err = declare("v2", "@orch//rollout.star:canary")
	require.NoError(t, err, "it runs no job")
	for _, strategy := range []string{strategy, "app.star:careful"} {
		_, err = declare("v2", strategy)
		require.ErrorContains(t, err, "run `orch stack start app` first")
	}

	require.NoError(t, h.SetStack("app", api.StackStart))
	_, err = declare("v2", strategy)
	require.NoError(t, err)
}
