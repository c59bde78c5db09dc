package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"orch/agent/health"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
)

// outage is a rig whose worker runs real health checks, and is asked for facts as by an agent.
type outage struct {
	*rig
	refuses atomic.Bool // tasks refuse TCP connections
	isBusy  atomic.Bool // they don't accept them
	exits   atomic.Bool // the commands of checks fail, if they can run
}

func outageBubble(t *testing.T, test func(*outage)) {
	synctest.Test(t, func(t *testing.T) {
		o := &outage{rig: &rig{T: t, rt: newFake(), known: map[string]*api.TaskStatus{}, end: func() {}}}
		o.restart()
		defer func() { o.end() }()
		test(o)
	})
}

// restart starts a new worker.
func (o *outage) restart() {
	o.end()
	w := worker.New(worker.Config{
		Cluster: "c", Runtimes: []worker.Runtime{o.rt}, Checks: o.checks, Logger: slog.New(slog.DiscardHandler),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = w.Run(ctx) })
	wg.Go(func() {
		for w.Facts(ctx); sleep(ctx, time.Second) == nil; {
			w.Facts(ctx)
		}
	})
	o.w, o.end = w, func() { cancel(); wg.Wait() }
	synctest.Wait()
}

func (o *outage) checks(
	ctx context.Context, c *api.HealthCheck, _ string,
	exec func(context.Context, []string) (int, string, error), report func(worker.Health),
) {
	probe := func(ctx context.Context) error {
		switch {
		case c.Type == api.HealthCmd:
			if _, err := health.Probe(ctx, c, health.Target{Exec: exec}); err != nil || !o.exits.Load() {
				return err
			}
			return errors.New("exited with code 1")
		case o.isBusy.Load():
			<-ctx.Done()
		case o.refuses.Load():
			return errors.New("connection refused")
		}
		return nil
	}
	plain := func(ctx context.Context) (health.Warning, error) { return health.Warning{}, probe(ctx) }
	_ = health.Run(ctx, c, plain, func(r health.Result) {
		report(worker.Health{Healthy: r.Healthy, GivenUp: health.Unhealthy(c, r), Slow: r.Slow, Reason: r.Error})
	})
}

func (o *outage) set(change func(*fake)) {
	o.rt.mu.Lock()
	defer o.rt.mu.Unlock()
	change(o.rt)
}

func hang(f *fake)    { f.hung = make(chan struct{}) }
func resume(f *fake)  { close(f.hung) }
func goDown(f *fake)  { f.down = errors.New("no answer") }
func comeUp(f *fake)  { f.down = nil }
func visible(f *fake) { f.visible = true }

// checked returns a change that gives a task a readiness and a liveness check, which give up within 2 s.
func checked(kind string) func(*api.Assignment) {
	return func(a *api.Assignment) {
		second := durationpb.New(time.Second)
		a.Spec.Health = &api.HealthCheck{
			Type: kind, Command: []string{"echo", "ok"}, Interval: second, Timeout: second, Retries: 1,
		}
		if kind == api.HealthCmd {
			a.Spec.Liveness = a.Spec.Health
		}
	}
}

// asReported changes an assignment to have the status that the engine knows.
func (o *outage) asReported(a *api.Assignment) { a.Status = o.known[a.TaskId] }

func (o *outage) wantUnobserved(id string, state api.TaskState) {
	o.Helper()
	if o.want(id, state, false, "no answer"); o.known[id].UnobservedSince == nil {
		o.Errorf("%s counts as observed: %v", id, o.known[id])
	}
}

// wantUntouched checks that tasks serve, and were started once.
func (o *outage) wantUntouched(ids ...string) {
	o.Helper()
	for _, id := range ids {
		o.want(id, up, true, "")
		if s := o.known[id]; s.UnobservedSince != nil || s.HostFaultSince != nil ||
			o.rt.done("start", id) != 1 || o.rt.done("stop", id) != 0 {
			o.Errorf("%v, calls: %q", s, o.rt.calls)
		}
	}
}

func TestTasksOutlastAHungRuntime(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(visible)
		o.assign(true, as("plain"), as("tcp", checked(api.HealthTCP)), as("cmd", checked(api.HealthCmd)))
		o.set(hang)
		for range 60 {
			o.settle(time.Second)
			o.wantUntouched("plain", "tcp", "cmd")
		}
		o.set(resume)
		o.settle(time.Minute)
		o.wantUntouched("plain", "tcp", "cmd")
	})
}

func TestCommandThatHangsStillFails(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as("a", checked(api.HealthCmd), func(a *api.Assignment) { a.Spec.Health.Command[0] = "hang" }))
		o.settle(time.Minute)
		o.want("a", failed, false, "failed its liveness check")
	})
}

func TestOnlyNetworkChecksVouchForInvisibleProcesses(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as("plain"), as("tcp", checked(api.HealthTCP)), as("cmd", checked(api.HealthCmd)))
		o.set(hang)
		o.settle(time.Minute)
		o.wantUntouched("tcp")
		o.wantUnobserved("plain", up)
		o.wantUnobserved("cmd", up)
		if used := o.w.Processes(); len(used) != 1 {
			o.Errorf("usage is read for %v", used)
		}
		o.set(resume)
		o.settle(time.Minute)
		o.wantUntouched("plain", "tcp", "cmd")
	})
}

func TestTasksDieDuringAnOutage(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(visible)
		o.assign(true, as("plain"), as("tcp", checked(api.HealthTCP)))
		o.set(goDown)
		o.settle(time.Minute)
		o.set(func(f *fake) { f.things["plain"].died = true })
		o.refuses.Store(true)
		o.settle(3 * time.Second)
		o.wantUnobserved("plain", up)
		o.wantUnobserved("tcp", up)

		// The runtime is back, and has the end of the task before Wait returns.
		o.set(func(f *fake) { f.down, f.things["plain"].seen.Phase = nil, task.Exited })
		o.settle(time.Minute)
		o.wantUnobserved("plain", up)
		o.set(func(f *fake) { close(f.things["plain"].ended) })
		o.settle(0)
		o.want("plain", complete, false, "exited with code 0")
	})
}

func TestRuntimeIsNotBackAfterAReboot(t *testing.T) {
	for name, fault := range map[string][2]func(*fake){"down": {goDown, comeUp}, "hung": {hang, resume}} {
		t.Run(name, func(t *testing.T) {
			outageBubble(t, func(o *outage) {
				o.set(visible)
				o.assign(true, as("plain"), as("tcp", checked(api.HealthTCP)))
				o.end()
				o.rt.exit("plain", 255)
				o.rt.exit("tcp", 255)
				o.refuses.Store(true)
				o.set(fault[0])
				o.restart()
				o.assign(true, as("plain", o.asReported), as("tcp", checked(api.HealthTCP), o.asReported))
				o.settle(10 * time.Second)
				o.wantUnobserved("plain", up)
				o.wantUnobserved("tcp", up)
				o.set(fault[1])
				o.settle(3 * time.Second)
				o.want("plain", failed, false, "exited with code 255")
				o.want("tcp", failed, false, "exited with code 255")
			})
		})
	}
}

func TestAgentRestartsDuringAnOutage(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.assign(true, as("plain"), as("tcp", checked(api.HealthTCP)), as("stray"))
		o.set(goDown)
		for range 2 {
			o.restart()
			o.assign(true, as("plain", o.asReported), as("tcp", checked(api.HealthTCP), o.asReported))
			o.wantUntouched("tcp")
			o.wantUnobserved("plain", up)
		}
		o.set(comeUp)
		o.settle(3 * time.Second)
		o.wantUntouched("plain", "tcp")
		if len(o.w.Processes()) != 2 || o.rt.done("remove", "stray") != 1 {
			o.Errorf("processes: %v, calls: %q", o.w.Processes(), o.rt.calls)
		}
	})
}

func TestNewTasksDuringAnOutage(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(hang)
		o.assign(true, as("stays"), as("moves"))
		o.settle(10 * time.Second)
		o.wantUnobserved("stays", pending)
		if o.known["stays"].HostFaultSince == nil {
			o.Error("its version is blamed")
		}
		o.assign(false, &api.Assignment{TaskId: "moves", Desired: stop, Drained: true})
		o.want("moves", stopped, false, "")
		o.set(resume)
		o.settle(3 * time.Second)
		o.wantUntouched("stays")
		if o.rt.done("start", "moves") != 0 {
			o.Errorf("calls: %q", o.rt.calls)
		}
	})
}

func TestTaskThatCannotBeStoppedIsNotGivenUp(t *testing.T) {
	outageBubble(t, func(o *outage) {
		o.set(visible)
		o.assign(true, as("a", checked(api.HealthTCP)))
		o.set(hang)
		o.assign(false, &api.Assignment{TaskId: "a", Desired: stop, Drained: true})
		o.settle(time.Minute)
		o.want("a", up, false, "cannot stop it: no answer")
		o.refuses.Store(true)
		o.settle(time.Minute)
		if o.want("a", up, false, "no answer"); o.known["a"].UnobservedSince != nil {
			o.Errorf("it would be given up: %v", o.known["a"])
		}
		o.set(resume)
		o.settle(0)
		o.want("a", stopped, false, "")
	})
}

func TestTaskThatHasExitedAtItsStartWasNeverReady(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.exits = true
		r.assign(true, as("a"))
		if r.want("a", failed, false, "exited with code 1"); r.known["a"].ReadySince != nil {
			t.Errorf("got %v", r.known["a"])
		}
	})
}

func TestTaskThatNeverStartedHasNoExitCode(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.prepare = errors.New("there is no such image")
		r.assign(true, as("a"))
		if r.want("a", failed, false, "no such image"); r.known["a"].ExitCode != -1 {
			t.Errorf("got %v", r.known["a"])
		}
	})
}
