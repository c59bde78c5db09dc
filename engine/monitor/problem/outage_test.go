package problem

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate"
	"orch/engine/simulate/simtest"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

func serviceNeeding(name string, needs ...string) *api.ServiceSpec {
	s := &api.ServiceSpec{
		Name: name, Mode: api.ModeReplicated, Replicas: 1, Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: name},
	}
	for _, other := range needs {
		s.DependsOn = append(s.DependsOn, &api.Dependency{Service: other, Condition: api.ConditionReady})
	}
	return s
}

// problemsAfterDeploy returns the findings, except for notes, a minute after a release of the stack shop.
func problemsAfterDeploy(t *testing.T, w *simulate.World, services ...*api.ServiceSpec) (all []Finding) {
	_, err := w.Apply(&api.StackSpec{Name: "shop", Services: services}, "run")
	require.NoError(t, err)
	require.NoError(t, w.Advance(time.Minute))
	ev := Evidence{Now: w.Now, Info: &api.InfoResponse{Leader: "a"}}
	ev.Stacks = []*api.StackStatus{phrase.Worded(verdict.NewJudge(w.State.View(), w.Now).Stack("shop"))}
	for _, f := range ev.Examine() {
		if f.Severity != Note {
			all = append(all, f)
		}
	}
	return all
}

func TestServicesThatWaitAreListedUnderTheOneThatStarts(t *testing.T) {
	w := simtest.New()
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	w.Hold("shop/db", api.TaskState_TASK_STATE_RUNNING)
	w.Hold("shop/mail", api.TaskState_TASK_STATE_RUNNING)
	migrate := serviceNeeding("migrate", "db")
	migrate.Mode = api.ModeJob
	migrate.Job = &api.JobPolicy{Completions: 1, Parallelism: 1}
	worker := serviceNeeding("worker", "migrate")
	worker.DependsOn[0].Condition = api.ConditionDone
	all := problemsAfterDeploy(t, w, serviceNeeding("api", "db"), serviceNeeding("db"), serviceNeeding("mail"),
		migrate, serviceNeeding("web", "api"), worker)
	require.Equal(t, []string{"service shop/db", "service shop/mail"}, abouts(all))
	waiting := all[0].Consequences
	require.Equal(t, []string{"service shop/api", "service shop/web", "service shop/worker"}, abouts(waiting))
	for _, f := range append(all, waiting...) {
		require.Equal(t, Transient, f.Severity, f.About)
	}
}

func TestAPausedRolloutSaysWhetherItsServiceServes(t *testing.T) {
	for order, want := range map[string]Finding{
		api.OrderStartFirst: {Code: CodeServiceFailing, Problem: "its rollout is paused, and it is still serving: "},
		api.OrderStopFirst:  {Code: CodeServiceUnready, Problem: "its rollout is paused, and it has no ready task: "},
	} {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		require.Empty(t, problemsAfterDeploy(t, w, serviceNeeding("web")))
		web := serviceNeeding("web")
		web.Task.Image = "bad"
		web.Update = &api.RolloutPolicy{Order: order, OnFailure: api.OnFailurePause}
		w.Break("bad", "it broke", -1, -1)
		f := problemsAfterDeploy(t, w, web)[0]
		require.Equal(t, want.Code, f.Code)
		require.Contains(t, f.Problem, want.Problem)
		require.Regexp(t, "`orch rollout retry shop/web`.*`orch rollout abort shop/web`", f.Advice)
	}
}
