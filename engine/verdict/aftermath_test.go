package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/simulate/simtest"
	"orch/engine/state/phrase"
	"orch/engine/verdict"
)

func TestAftermathOfARelease(t *testing.T) {
	for onFailure, want := range map[string]string{
		api.OnFailureRollback: "release 1 is serving and healthy; release 2 was rolled back",
		api.OnFailureContinue: "release 1 is serving and healthy, but db is on a newer version (from release 2); " +
			"release 2 failed",
	} {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		w.Break("bad", "it broke", -1, -1)
		deploy := func(images ...string) *api.StackStatus {
			stack := &api.StackSpec{Name: "app", OnFailure: onFailure}
			for i, name := range []string{"cache", "db", "web"} {
				svc := &api.ServiceSpec{Name: name, Mode: api.ModeReplicated, Replicas: 1}
				svc.Task = &api.TaskSpec{Runtime: api.RuntimeDocker, Image: images[i]}
				svc.Update = &api.RolloutPolicy{OnFailure: api.OnFailureRollback}
				stack.Services = append(stack.Services, svc)
			}
			_, err := w.Apply(stack, "run")
			require.NoError(t, err)
			require.NoError(t, w.Advance(time.Minute))
			return verdict.NewJudge(w.State.View(), w.Now).Stack("app")
		}
		require.Nil(t, verdict.AftermathOf(deploy("v1", "v1", "v1")))
		s := deploy("v1", "v2", "bad")
		a := verdict.AftermathOf(s)
		require.Equal(t, want, a.Summary())
		require.Contains(t, a.Reason, "it broke")
		require.Equal(t, "app/web.1#2", a.Log)
		for _, svc := range s.Services {
			require.Empty(t, verdict.OwnReason(s, svc), svc.Name)
		}
		if onFailure == api.OnFailureContinue { // db returns to the version of a release that has failed
			require.Contains(t, verdict.AftermathOf(deploy("v1", "bad", "v1")).Serving, "(from release 2)")
		}
	}
}

func TestAftermathClaimsOnlyWhatHolds(t *testing.T) {
	for want, change := range map[string]func(*api.StackStatus){
		"release 2 is serving and healthy": func(*api.StackStatus) {},
		"":                                 func(s *api.StackStatus) { s.StableRelease = 0 },
		"release 2 is the last that succeeded, but web is not healthy": func(s *api.StackStatus) {
			s.Services[0].Ready = 1
		},
		"release 2 is the last that succeeded, but web is on a newer version (from release 3)": func(
			s *api.StackStatus,
		) {
			s.Services[0].Release = 3
			s.Ahead = []string{"web"}
		},
		"release 2 is the last that succeeded, but web is rolled back to an earlier version": func(s *api.StackStatus) {
			s.Ahead, s.Services[0].Rollout = []string{"web"}, &api.Rollout{Plain: true}
		},
	} {
		s := &api.StackStatus{
			Release: 3, StableRelease: 2, Outcome: api.OutcomeRolledBack, FailedLog: "s/web.1#2",
			Reason:   "it broke; more: orch logs s/web.1#2",
			Services: []*api.ServiceStatus{{Name: "web", State: api.OutcomeRolledBack, Want: 2, Ready: 2}},
		}
		change(s)
		a := verdict.AftermathOf(s)
		require.Equal(t, want, a.Serving)
		require.Equal(t, "it broke", a.Reason)
	}
}

func TestAFailedRollbackBlamesItsService(t *testing.T) {
	require.Equal(t, "web", phrase.FailedService(phrase.CannotGoBack("web", phrase.Quote("it broke"))))
}
