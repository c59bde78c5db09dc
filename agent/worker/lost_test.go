package worker_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

// The engine never marks a task as drained that it has given up during its drain.
func TestStopOfALostTaskIsRetried(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as(main))
		o.assign(false, as(main, func(a *api.Assignment) { a.Desired = stop }))

		// The runtime goes down between inspecting the task and stopping it.
		inspected := make(chan struct{})
		o.set(func(f *fake) { f.hung = inspected })
		o.assign(false, as(main, func(a *api.Assignment) {
			a.Desired = stop
			a.Status = &api.TaskStatus{TaskId: main, State: api.TaskState_TASK_STATE_LOST}
		}))
		o.set(func(f *fake) { f.hung, f.down = nil, errors.New("no answer") })
		close(inspected)
		o.settle(0)
		require.Equal(o, 1, o.rt.done("stop", main))

		o.set(func(f *fake) { f.down = nil })
		o.settle(time.Minute)
		require.Equal(o, 2, o.rt.done("stop", main))
	})
}
