package verdict_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate"
	"orch/engine/verdict"
)

func TestACheckThatNeverPassesBlocksARelease(t *testing.T) {
	for order, want := range map[string]string{
		api.OrderStopFirst:  "down: down task_unready, blocked task_unready",
		api.OrderStartFirst: "blocked: ok, blocked task_unready",
	} {
		s := newSite(t)
		s.web.Replicas = 1
		s.web.Update = &api.RolloutPolicy{Order: order}
		s.web.Task.Health = &api.HealthCheck{Type: api.HealthTCP, Port: 80, StartPeriod: simulate.Duration(time.Minute)}
		s.deploy()
		s.Hold("shop/web.1#2", api.TaskState_TASK_STATE_RUNNING)
		s.update()
		early := s.status()
		require.Equal(t, api.ChangeProgressing, early.Change.State)

		s.then(s.Advance(time.Minute))
		require.Equal(t, want, inBrief(verdict.OfStack(s.status())))
		require.Equal(t, early.Health.Since.AsTime(), s.status().Health.Since.AsTime())
	}
}

func TestAFirstStartMayOutlastItsStartPeriod(t *testing.T) {
	s := newSite(t)
	s.Hold("shop/db", api.TaskState_TASK_STATE_RUNNING)
	s.deploy()
	s.then(s.Advance(2 * time.Minute))
	require.False(t, verdict.OfStack(s.status()).HasFault())
	require.Equal(t, api.ChangeProgressing, s.status().Change.State)
}

func TestAStartNamesTheOldTaskThatItWaitsFor(t *testing.T) {
	s := newSite(t)
	s.web.Update = &api.RolloutPolicy{Order: api.OrderStopFirst}
	s.deploy()
	s.Hold("shop/web.1#1", api.TaskState_TASK_STATE_STOPPED)
	s.update()
	require.Equal(t, "waiting for the old task shop/web.1#1 to stop", s.status().Health.Cause.GetText())
}

func TestAStartNamesTheOldTaskBehindASupersededOne(t *testing.T) {
	s := newSite(t)
	s.web.Replicas = 1
	s.web.Update = &api.RolloutPolicy{Order: api.OrderStopFirst}
	s.deploy()
	s.Hold("shop/web.1#1", api.TaskState_TASK_STATE_STOPPED)
	s.update()
	s.web.Task.Env = map[string]string{"AGAIN": "1"}
	s.deploy()
	require.Equal(t, "waiting for the old task shop/web.1#1 to stop", s.status().Health.Cause.GetText())
	held := s.State.View().Task("shop/web.1#3")
	require.Equal(t, "prepared, and waiting for the task before it to stop", status.Reason(held))
}

func TestARestartNamesTheCrashBeforeIt(t *testing.T) {
	s := newSite(t)
	s.deploy()
	s.Hold("shop/web.1#2", api.TaskState_TASK_STATE_STARTING)
	s.EndTask("shop/web.1#1", "exited with code 1")
	s.then(nil)
	require.Equal(t, "exited with code 1; shop/web.1 is restarting: being prepared", s.status().Health.Cause.GetText())
}
