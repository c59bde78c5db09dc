package render

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/durationpb"

	"orch/engine/api"
)

// pinsOfWeb returns the pin of a service that had two tasks.
func pinsOfWeb(monitor time.Duration) *Pins {
	return &Pins{Stack: "s", Services: map[string]*api.InspectServiceResponse{"web": {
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
	isDone := func(second int64, ready int32) bool {
		return w.judge(stackWithWeb(ready, 3), time.Unix(second, 0)).Converged
	}
	require.False(t, isDone(0, 3))
	require.False(t, isDone(4, 2), "a task has crashed")
	require.False(t, isDone(6, 3), "its successor is monitored, too")
	require.True(t, isDone(11, 3))
	require.True(t, pinsOfWeb(time.Hour).judge(stackWithWeb(1, 1), time.Unix(0, 0)).Converged, "no task is new")
}

func TestPinsAreJudgedWithoutTheLastRelease(t *testing.T) {
	judge := func(release uint64, ready int32, failure string) *api.StackStatus {
		s, w := stackWithWeb(ready, 3), pinsOfWeb(0)
		s.Converged, s.Failed, s.Outcome, w.Release = false, true, api.OutcomeRolledBack, release
		web := s.Services[0]
		web.State, web.Converged, web.Failed, web.LastFailure = api.OutcomeRolledBack, false, true, failure
		web.Rollout = &api.Rollout{Release: 7, Outcome: api.OutcomeRolledBack}
		s.Services = append(s.Services, &api.ServiceStatus{Name: "db", Failed: true})
		return w.judge(s, time.Unix(0, 0))
	}
	done, waiting := judge(0, 3, ""), judge(0, 2, "")
	require.True(t, done.Converged && !done.Failed)
	require.Len(t, done.Services, 1)
	require.False(t, waiting.Converged || waiting.Failed)
	require.Equal(t, "head\n  web: failing, 2 of 3 ready: it crashed", failureText(judge(0, 2, "it crashed"), "head"))
	require.True(t, judge(7, 3, "").Failed, "the release belongs to the request")
}

func TestPinsFailIfTheirStackEnds(t *testing.T) {
	s := pinsOfWeb(0).judge(&api.StackStatus{Stack: "s", Removed: true, Converged: true}, time.Unix(0, 0))
	require.True(t, s.Failed)
	require.Equal(t, "head: it was removed", failureText(s, "head:"))
}

func TestAPinAtZeroWaitsForTheTasksDuringARollout(t *testing.T) {
	for running := range int32(2) {
		s := stackWithWeb(0, 0)
		s.Services[0].Rollout, s.Services[0].Running = &api.Rollout{Release: 7}, running
		require.Equal(t, running == 0, pinsOfWeb(0).judge(s, time.Unix(0, 0)).Converged)
	}
}

func TestTasksThatAreStillFinishingAreNamed(t *testing.T) {
	s, out := stackWithWeb(1, 1), &strings.Builder{}
	s.Services[0].Finishing = []string{"s/web.2#1"}
	NewProgress(out, "text").printConverged(s)
	require.Contains(t, out.String(), "web: still finishing requests, for up to an hour: s/web.2#1")
}
