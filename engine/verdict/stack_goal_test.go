package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
	"orch/engine/verdict"
)

// pinsOfWeb returns the pin of a service that had two tasks.
func pinsOfWeb(monitor time.Duration) *verdict.Pins {
	return &verdict.Pins{Services: map[string]*api.InspectServiceResponse{"web": {
		Service: &api.Service{Spec: &api.ServiceSpec{Update: &api.RolloutPolicy{Monitor: durationpb.New(monitor)}}},
		Status:  &api.ServiceStatus{Ready: 2},
	}}}
}

func stackWithWeb(ready, want int32) *api.StackStatus {
	return &api.StackStatus{Stack: "s", Release: 7, Converged: ready == want, Services: []*api.ServiceStatus{
		{Name: "web", Ready: ready, Want: want, Converged: ready == want},
	}}
}

func TestPinsMonitorNewTasks(t *testing.T) {
	w := pinsOfWeb(5 * time.Second)
	var last verdict.Standing
	isDone := func(second int64, ready int32) bool {
		last = w.Reached(last, stackWithWeb(ready, 3), time.Unix(second, 0))
		return last.Result == verdict.GoalMet
	}
	require.False(t, isDone(0, 3))
	require.False(t, isDone(4, 2), "a task has crashed")
	require.False(t, isDone(6, 3), "its successor is monitored, too")
	require.True(t, isDone(11, 3))
	lowered := pinsOfWeb(time.Hour).Reached(verdict.Standing{}, stackWithWeb(1, 1), time.Unix(0, 0))
	require.Equal(t, verdict.GoalMet, lowered.Result, "no task is new")
}

func TestPinsAreJudgedWithoutTheLastRelease(t *testing.T) {
	judge := func(release uint64, ready int32, failure string) verdict.Standing {
		s, w := stackWithWeb(ready, 3), pinsOfWeb(0)
		s.Converged, s.Failed, s.Outcome, w.Release = false, true, api.OutcomeRolledBack, release
		web := s.Services[0]
		web.State, web.Converged, web.Failed, web.LastFailure = api.OutcomeRolledBack, false, true, failure
		web.Rollout = &api.Rollout{Release: 7, Outcome: api.OutcomeRolledBack}
		s.Services = append(s.Services, &api.ServiceStatus{Name: "db", Failed: true})
		return w.Reached(verdict.Standing{}, s, time.Unix(0, 0))
	}
	done, waiting := judge(0, 3, ""), judge(0, 2, "")
	require.Equal(t, verdict.GoalMet, done.Result)
	require.Len(t, done.Services, 1)
	require.Equal(t, verdict.GoalPending, waiting.Result)
	require.Equal(t, verdict.GoalFailed, judge(0, 2, "it crashed").Result)
	require.Equal(t, verdict.GoalFailed, judge(7, 3, "").Result, "the release belongs to the request")
}

func TestPinsFailIfTheirStackEnds(t *testing.T) {
	removed := &api.StackStatus{Stack: "s", Removed: true, Converged: true}
	s := pinsOfWeb(0).Reached(verdict.Standing{}, removed, time.Unix(0, 0))
	require.Equal(t, verdict.GoalFailed, s.Result)
}

func TestAPinAtZeroWaitsForTheTasksDuringARollout(t *testing.T) {
	for running := range int32(2) {
		s := stackWithWeb(0, 0)
		s.Services[0].Rollout, s.Services[0].Running = &api.Rollout{Release: 7}, running
		standing := pinsOfWeb(0).Reached(verdict.Standing{}, s, time.Unix(0, 0))
		require.Equal(t, running == 0, standing.Result == verdict.GoalMet)
	}
}

func TestAStartIgnoresOnlyAnEarlierFailure(t *testing.T) {
	rolledBack := func(release uint64, ready int32) *api.StackStatus {
		return &api.StackStatus{Release: release, Failed: true, Outcome: api.OutcomeRolledBack,
			Services: []*api.ServiceStatus{{
				State: api.OutcomeRolledBack, Failed: true, Ready: ready, Want: 1, LastFailure: "it crashed",
				Rollout: &api.Rollout{Release: release, Outcome: api.OutcomeRolledBack},
			}}}
	}
	var now time.Time
	starting := verdict.Started(verdict.Standing{}, rolledBack(7, 0), now)
	require.Equal(t, verdict.GoalPending, starting.Result)
	require.Equal(t, verdict.GoalMet, verdict.Started(starting, rolledBack(7, 1), now).Result)
	require.Equal(t, verdict.GoalFailed, verdict.Started(starting, rolledBack(8, 1), now).Result)
	releasing := verdict.Started(verdict.Standing{}, stackWithWeb(0, 1), now)
	require.Equal(t, verdict.GoalFailed, verdict.Started(releasing, rolledBack(7, 1), now).Result)
}
