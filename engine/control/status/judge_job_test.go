package status_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control/status"
	"orch/engine/simulate/simtest"
)

func TestAJobShowsTheRunOfAnOperator(t *testing.T) {
	for atRest, policy := range map[string]*api.JobPolicy{
		api.ServiceIdle:      {OnDemand: true},
		api.ServiceScheduled: {Schedule: "0 3 1 7 *"},
	} {
		w := simtest.New()
		require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
		job := &api.ServiceSpec{Name: "report", Mode: api.ModeJob, Job: policy, Task: web(1).Task}
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{job}}, "run")
		require.NoError(t, err)
		requireState := func(want string) {
			t.Helper()
			require.NoError(t, w.Advance(time.Second))
			stack := status.Stack(w.State.View(), "app", w.Now)
			require.Equal(t, want, stack.Services[0].State)
			require.True(t, stack.Converged, "no client waits for such a run")
		}
		requireState(atRest)

		start := &api.StartRun{ServiceId: "app/report", By: "ann"}
		_, err = w.Propose(&api.Command{Kind: &api.Command_StartRun{StartRun: start}})
		require.NoError(t, err)
		requireState(api.ServiceRunning)

		cancel := &api.CancelRun{ServiceId: "app/report", By: "ann"}
		_, err = w.Propose(&api.Command{Kind: &api.Command_CancelRun{CancelRun: cancel}})
		require.NoError(t, err)
		requireState(atRest)
	}
}

func TestAJobNeverRunsNextInThePast(t *testing.T) {
	w := simtest.New() // at noon
	require.NoError(t, w.NodeUp(&api.Node{Id: "a"}))
	release := func(image string) {
		t.Helper()
		job := &api.ServiceSpec{
			Name: "report", Mode: api.ModeJob, Task: web(1).Task,
			Job: &api.JobPolicy{Schedule: "*/10 * * * *", StopsOnUpdate: true},
		}
		job.Task.Image = image
		_, err := w.Apply(&api.StackSpec{Name: "app", Services: []*api.ServiceSpec{job}}, "run")
		require.NoError(t, err)
	}
	reasonAt := func(now time.Time) string { return status.Stack(w.State.View(), "app", now).Services[0].Reason }

	release("v1")
	require.Equal(t, "its next run has been due since 2030-01-01T12:10:00Z", reasonAt(w.Now.Add(15*time.Minute)))

	// The run has outlasted the next time of its schedule. The leader has yet to end it for the release.
	require.NoError(t, w.Advance(25*time.Minute))
	release("v2")
	require.Equal(t, "runs next at 2030-01-01T12:30:00Z", reasonAt(w.Now))
}
