package worker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"orch/engine/api"
)

func TestAKillAfterTheGracePeriodIsReported(t *testing.T) {
	bubble(t, func(r *rig) {
		stop := func(a *api.Assignment) { a.Desired, a.Drained = api.TaskDesired_TASK_DESIRED_STOP, true }
		r.rt.grace = 11 * time.Second
		r.assign(true, as("deaf"), as("prompt"))
		r.settle(time.Minute)
		r.assign(true, as("deaf", stop), as("prompt", stop))
		r.rt.exit("prompt", 137)
		r.settle(10 * time.Second)
		r.rt.exit("deaf", 137)
		r.settle(time.Minute)

		assert.Equal(t, api.TaskState_TASK_STATE_STOPPED, r.known["deaf"].State)
		assert.True(t, r.known["deaf"].IgnoredStopSignal)
		assert.Contains(t, r.known["deaf"].Message, "killed after 10s because it ignored SIGTERM")
		r.want("prompt", api.TaskState_TASK_STATE_STOPPED, false, "")
		assert.False(t, r.known["prompt"].IgnoredStopSignal)
	})
}

func TestAKillOfASidecarIsReportedWithItsTask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.grace = 11 * time.Second
		r.assign(true, as(main, with("logs after alone")))
		r.settle(time.Minute)
		r.assign(false, as(main, func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
		r.rt.exit(main, 0)
		r.settle(21 * time.Second) // the fake's stop of the task takes its whole time
		r.rt.exit(main+"/logs", 137)
		r.settle(time.Minute)

		assert.True(t, r.known[main].IgnoredStopSignal, r.known[main])
		assert.Contains(t, r.known[main].Message, `sidecar "logs": killed after 10s`)
	})
}
