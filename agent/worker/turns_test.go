package worker_test

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"orch/engine/api"
)

var usualTurns = 2 * max(runtime.NumCPU(), 2)

// crowd assigns four times as many tasks as may start at once, and returns a function that lists those whose start
// has begun and those that wait.
func (o *outage) crowd(each time.Duration) func() (begun, waiting []string) {
	o.set(func(f *fake) { f.starting = each })
	var all []*api.Assignment
	for i := range 4 * usualTurns {
		all = append(all, as(fmt.Sprint("t", i)))
	}
	o.assign(true, all...)
	return func() (begun, waiting []string) {
		for _, a := range all {
			if o.rt.done("start", a.TaskId) > 0 {
				begun = append(begun, a.TaskId)
			} else {
				waiting = append(waiting, a.TaskId)
			}
		}
		return begun, waiting
	}
}

func TestStartsTakeTurns(t *testing.T) {
	for name, c := range map[string]struct {
		each, after time.Duration
		rounds      int
	}{
		"others wait":                     {2 * time.Second, time.Second, 1},
		"until one has ended":             {2 * time.Second, 3 * time.Second, 2},
		"or seems to hang":                {time.Hour, 4 * time.Second, 2},
		"a slow runtime gets no more":     {50 * time.Second, 45 * time.Second, 2},
		"starts that hang block no other": {time.Hour, 70 * time.Second, 4},
	} {
		t.Run(name, func(t *testing.T) {
			outageBubble(t, func(o *outage) {
				list := o.crowd(c.each)
				o.settle(c.after)
				begun, _ := list()
				require.Len(o, begun, c.rounds*usualTurns)
				o.settle(2 * time.Hour)
			})
		})
	}
}

func TestTaskThatWaitsForItsTurn(t *testing.T) {
	outageBubble(t, func(o *outage) {
		list := o.crowd(20 * time.Second)
		o.settle(10 * time.Second)
		_, waiting := list()
		kept, dropped := waiting[0], waiting[1]
		o.want(kept, preparing, false, "its node is busy starting other tasks")
		require.Nil(o, o.known[kept].PreparedAt, "or a rollout's timeout would run")

		o.assign(false, &api.Assignment{TaskId: dropped, Desired: stop, Drained: true})
		o.want(dropped, stopped, false, "")
		o.settle(time.Minute)
		o.want(kept, up, true, "")
		require.NotNil(o, o.known[kept].PreparedAt)
		require.Zero(o, o.rt.done("start", dropped))
	})
}

func TestWriterIsGivenUpWhileItsSuccessorWaitsForItsTurn(t *testing.T) {
	const old, next = "web/app.1#1", "web/app.1#2"
	outageBubble(t, func(o *outage) {
		o.set(func(f *fake) { f.grace = 10 * time.Second })
		o.assign(true, as(old, withVolume))
		o.want(old, up, true, "")

		o.set(func(f *fake) { f.starting = 2 * time.Second })
		for i := range usualTurns {
			o.assign(false, as(fmt.Sprint("t", i)))
		}
		o.assign(false, as(next, withVolume))
		require.Zero(o, o.rt.done("start", next), "all turns are taken")

		lost := as(old, withVolume)
		lost.Desired = stop
		lost.Status.State = api.TaskState_TASK_STATE_LOST
		o.assign(false, lost)
		o.settle(9 * time.Second)
		require.Zero(o, o.rt.done("start", next), "two writers")
		o.want(next, preparing, false, "waiting until task "+old)

		o.settle(time.Minute)
		o.want(next, up, true, "")
	})
}

func TestWhoseFileSystemIsReadOnly(t *testing.T) {
	for _, isHosts := range []bool{false, true} {
		outageBubble(t, func(o *outage) {
			o.rt.isReadOnly.Store(isHosts) // since the last facts
			o.set(func(f *fake) { f.prepare = errors.New("mkdir /var/lib/docker/x: read-only file system") })
			o.assign(true, as("a"))
			require.Equal(o, isHosts, o.known["a"].HostFaultSince != nil)
			require.Equal(o, isHosts, o.known["a"].State == preparing)
		})
	}
}

func TestTasksRunOnBesideAReadOnlyDisk(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as("a"))
		o.rt.isReadOnly.Store(true)
		o.settle(time.Minute)
		o.wantUntouched("a")
	})
}

func TestNewTaskLeavesADiskThatHangs(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(func(f *fake) { f.slow = time.Hour })
		o.assign(true, as("a"))
		o.rt.isReadOnly.Store(true)
		o.settle(5 * time.Second)
		o.want("a", preparing, false, "its disk takes no writes")
		require.NotNil(o, o.known["a"].HostFaultSince)
	})
}
