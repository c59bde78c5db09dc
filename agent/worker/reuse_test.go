package worker_test

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// A task that waits for the removal of an earlier one with its id misses no change, as no session repeats it.
func TestWaitingTaskIsReleased(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.grace = 5 * time.Second
		r.assign(true, as("a"))
		created := timestamppb.Now()
		r.assign(false, as("a", func(a *api.Assignment) { a.CreatedAt, a.Hold = created, true }))
		r.assign(false, &api.Assignment{TaskId: "a", CreatedAt: created, Desired: run})
		clear(r.known)
		r.settle(time.Minute)
		if n := r.rt.done("start", "a"); n != 2 {
			t.Errorf("%d starts: %q", n, r.rt.calls)
		}
	})
}

func TestWaitingTaskThatIsLostNeverStarts(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.grace = 5 * time.Second
		r.assign(true, as("a"))
		created := timestamppb.Now()
		r.assign(false, as("a", func(a *api.Assignment) { a.CreatedAt = created }))
		lost := &api.TaskStatus{TaskId: "a", State: api.TaskState_TASK_STATE_LOST}
		r.assign(false, &api.Assignment{TaskId: "a", CreatedAt: created, Desired: run, Status: lost})
		clear(r.known)
		r.settle(time.Minute)
		if n := r.rt.done("start", "a"); n != 1 {
			t.Errorf("%d starts: %q", n, r.rt.calls)
		}
	})
}
