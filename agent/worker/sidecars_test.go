package worker_test

import (
	"strings"
	"testing"
	"time"

	"orch/agent/worker"
	"orch/engine/api"
)

const main = "web/app.1#1"

// with gives a task sidecars, as NAME START RESTART, with a health check if their name is "proxy".
func with(sidecars ...string) func(*api.Assignment) {
	return func(a *api.Assignment) {
		for _, text := range sidecars {
			words := strings.Fields(text)
			s := &api.Sidecar{
				Name: words[0], Start: words[1], Restart: words[2], Task: &api.TaskSpec{Runtime: a.Spec.Runtime},
			}
			if s.Name == "proxy" {
				s.Task.Health = &api.HealthCheck{Type: "ready"}
			}
			a.Spec.Sidecars = append(a.Spec.Sidecars, s)
		}
	}
}

// order checks that the runtime was asked for these things in this order, among others.
func (r *rig) order(calls ...string) {
	r.Helper()
	r.rt.mu.Lock()
	defer r.rt.mu.Unlock()
	rest := r.rt.calls
	for _, c := range calls {
		i := 0
		for i < len(rest) && rest[i] != c {
			i++
		}
		if i == len(rest) {
			r.Errorf("no %q where it belongs in %q", c, r.rt.calls)
			return
		}
		rest = rest[i+1:]
	}
}

func (r *rig) sidecar(i int, run uint32, state api.TaskState, ready bool) {
	r.Helper()
	all := r.known[main].GetSidecars()
	if len(all) <= i || all[i].Run != run || all[i].State != state || all[i].Ready != ready {
		r.Errorf("sidecar %d of %v, want run %d, %s, ready %v", i, all, run, state, ready)
	}
}

// A sidecar that the task needs is ready before it starts; others start after it. They stop after it, and nothing is
// left of them.
func TestSidecarsInOrder(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("proxy before alone", "logs after alone")))
		r.want(main, preparing, false, `sidecar "proxy": waiting for its first good health check`)
		if r.rt.done("start", main) > 0 {
			r.Error("it started before its sidecar was ready")
		}
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want(main, up, true, "")
		r.order("start "+main+"/proxy", "start "+main, "start "+main+"/logs")
		r.sidecar(0, 1, up, true)
		r.sidecar(1, 1, up, true)

		r.health["ready"] <- worker.Health{Reason: "no answer", GivenUp: true}
		r.settle(0)
		r.want(main, up, false, `sidecar "proxy" isn't ready: failed its liveness check: no answer`)
		r.settle(time.Second)
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want(main, up, true, "")

		r.rt.grace = time.Second
		r.assign(false, as(main, func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
		r.settle(1500 * time.Millisecond)
		r.want(main, api.TaskState_TASK_STATE_STOPPING, false, "")
		r.settle(time.Second)
		r.want(main, stopped, false, "")
		r.order("stop "+main, "stop "+main+"/proxy#2")

		r.w.Assign(&api.Assignments{Removed: []string{main}})
		r.settle(time.Second)
		if left, _ := r.rt.List(r.Context()); len(left) > 0 || !r.w.IsEmpty() {
			r.Errorf("left: %v", left)
		}
	})
}

// The check that a sidecar's image declares counts like one of its own, and not for the task whose image has it, too.
func TestCheckOfASidecarsImage(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.health = &api.HealthCheck{Type: "ready"}
		unchecked := func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "none"} }
		r.assign(true, as(main, unchecked, with("logs after alone")))
		r.want(main, up, false, `sidecar "logs" isn't ready: waiting for its first good health check`)
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want(main, up, true, "")

		// A new agent doesn't know whether the check has ever succeeded. It leaves the task in rotation until it has,
		// and has failed often enough since. That ends no sidecar.
		known := r.known[main]
		r.begin()
		r.assign(true, as(main, unchecked, with("logs after alone"), func(a *api.Assignment) { a.Status = known }))
		r.want(main, up, true, "")
		failed := worker.Health{Reason: "no answer", GivenUp: true}
		for _, h := range []worker.Health{failed, {Healthy: true}, {Reason: "no answer"}} {
			r.health["ready"] <- h
			r.settle(0)
			r.want(main, up, true, "")
		}
		r.health["ready"] <- failed
		r.settle(0)
		r.want(main, up, false, `sidecar "logs" isn't ready: its image's health check failed: no answer`)
		r.settle(time.Second)
		r.sidecar(0, 1, up, false)
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want(main, up, true, "")
	})
}

// A sidecar is restarted alone, with growing delays, while its task runs on.
func TestSidecarRestartsAlone(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("logs before alone")))
		r.want(main, up, true, "")
		r.rt.exit(main+"/logs", 1)
		r.settle(900 * time.Millisecond)
		r.want(main, up, true, "")
		if r.rt.done("start", main+"/logs#2") > 0 {
			r.Error("it restarted without a delay")
		}
		r.settle(200 * time.Millisecond)
		r.sidecar(0, 2, up, true)
		r.rt.exit(main+"/logs#2", 0)
		r.settle(1900 * time.Millisecond)
		r.sidecar(0, 3, 0, false)
		r.settle(200 * time.Millisecond)
		r.sidecar(0, 3, up, true)
		if r.rt.done("remove", main+"/logs") != 1 || r.rt.done("remove", main+"/logs#2") != 0 {
			r.Error("the outputs of the last two runs are kept")
		}

		// A new agent finds the run that is under way.
		known := r.known[main]
		r.begin()
		r.assign(true, as(main, with("logs before alone"), func(a *api.Assignment) { a.Status = known }))
		r.sidecar(0, 3, up, true)
		if r.rt.done("start", main) != 1 || r.rt.done("start", main+"/logs#3") != 1 {
			r.Error("something was started again")
		}
		r.w.Assign(&api.Assignments{Removed: []string{main}})
		r.settle(time.Second)
		if left, _ := r.rt.List(r.Context()); len(left) > 0 || !r.w.IsEmpty() {
			r.Errorf("left: %v", left)
		}
	})
}

// A task fails with a sidecar that it can't be without, and when one fails before it has started.
func TestSidecarEndsItsTask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("logs after task", "other before alone")))
		r.want(main, up, true, "")
		r.rt.exit(main+"/logs", 3)
		r.settle(0)
		r.want(main, failed, false, `sidecar "logs": exited with code 3`)
		r.order("stop "+main, "stop "+main+"/other")
	})
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("proxy before alone")))
		r.rt.exit(main+"/proxy", 3)
		r.settle(0)
		r.want(main, failed, false, `sidecar "proxy": exited with code 3`)
		if r.rt.done("start", main) > 0 {
			r.Error("it started without its sidecar")
		}
	})
}

// The sidecars of a task that ends by itself have stopped when its end is reported, as its successor may need what they
// use.
func TestSidecarsStopWhenTheirTaskEnds(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as(main, with("logs before alone")))
		r.rt.grace = time.Second
		r.rt.exit(main, 0)
		r.settle(500 * time.Millisecond)
		r.want(main, up, true, "")
		r.settle(time.Second)
		r.want(main, complete, false, "exited with code 0")
	})
}

// A task on hold is prepared with its sidecars, and none of them starts.
func TestSidecarsOnHold(t *testing.T) {
	bubble(t, func(r *rig) {
		on := func(a *api.Assignment) { a.Hold = true }
		r.assign(true, as(main, with("logs before alone"), on))
		if r.known[main].GetPreparedAt() == nil || r.rt.done("prepare", main+"/logs") != 1 {
			r.Errorf("not prepared: %v", r.known[main])
		}
		if r.rt.done("start", main+"/logs") > 0 {
			r.Error("its sidecar started")
		}
		r.assign(false, as(main, with("logs before alone")))
		r.want(main, up, true, "")
	})
}
