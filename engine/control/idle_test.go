package control_test

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
	"orch/engine/control"
	"orch/engine/control/loop/looptest"
	"orch/engine/simulate/simtest"
)

// An idle loop plans for all services now and then, even while a job waits for its schedule.
func TestAScheduleDoesNotPreventTheIdlePass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := simtest.New()
		w.Now = time.Now()
		nodes(t, w, 1)
		report := &api.ServiceSpec{
			Name: "report", Mode: api.ModeJob, Replicas: 1, Job: &api.JobPolicy{Schedule: "0 12 1 6 *"},
			Task: &api.TaskSpec{Runtime: api.RuntimeDocker, Image: "v1"},
		}
		_, err := w.Apply(stackWith(mounting("web", 1), report), "run")
		require.NoError(t, err)
		var planned atomic.Int64
		store := looptest.New(w.State)
		l := &control.Loop{
			Store: store, Follower: followed{}, Logger: slog.New(slog.DiscardHandler),
			Planned: func(services int, _ time.Duration) { planned.Add(int64(services)) },
		}
		go store.Lead(t.Context(), l.Run)
		time.Sleep(time.Second)
		planned.Store(0)
		time.Sleep(45 * time.Second)
		require.EqualValues(t, 2, planned.Load())
	})
}
