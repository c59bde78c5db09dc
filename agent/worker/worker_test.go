package worker_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/logs/logarchive"
	"orch/agent/task"
	"orch/agent/worker"
	"orch/engine/api"
	"orch/internal/diskspace"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	pending   = api.TaskState_TASK_STATE_ASSIGNED
	preparing = api.TaskState_TASK_STATE_PREPARING
	starting  = api.TaskState_TASK_STATE_STARTING
	up        = api.TaskState_TASK_STATE_RUNNING
	complete  = api.TaskState_TASK_STATE_COMPLETE
	stopped   = api.TaskState_TASK_STATE_STOPPED
	failed    = api.TaskState_TASK_STATE_FAILED
	run       = api.TaskDesired_TASK_DESIRED_RUN
	stop      = api.TaskDesired_TASK_DESIRED_STOP
)

// rig is a worker on a fake runtime and a fake clock.
type rig struct {
	*testing.T
	rt     *fake
	guard  *guard
	w      *worker.Worker
	known  map[string]*api.TaskStatus
	health map[string]chan worker.Health // by check type
	end    func()
	logDir string // of the archive; empty: none

	deadlineDir string
	listeners   atomic.Pointer[map[string]netip.AddrPort] // of every task
}

func bubble(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{
			T: t, rt: newFake(), guard: &guard{}, known: map[string]*api.TaskStatus{},
			health: map[string]chan worker.Health{"ready": make(chan worker.Health), "live": make(chan worker.Health)},
		}
		r.listen()
		r.begin()
		defer func() { r.end() }()
		test(r)
	})
}

// begin starts a new worker, as after a restart of the agent.
func (r *rig) begin() {
	if r.end != nil {
		r.end()
	}
	checks := func(
		ctx context.Context, c *api.HealthCheck, _ string,
		_ func(context.Context, []string) (int, string, error), report func(worker.Health),
	) {
		for {
			select {
			case <-ctx.Done():
				return
			case h := <-r.health[c.Type]:
				report(h)
			}
		}
	}
	r.w = worker.New(worker.Config{
		Cluster: "c", Runtimes: []worker.Runtime{r.rt}, Checks: checks, Volumes: r.guard, DeadlineDir: r.deadlineDir,
		Logger:    slog.New(slog.DiscardHandler),
		Listeners: func(task.Processes) map[string]netip.AddrPort { return *r.listeners.Load() },
		Archive: logarchive.Open(logarchive.Config{
			Dir: r.logDir, Size: 1 << 20, Logger: slog.Default(),
			Disk: func() (diskspace.Space, error) { return diskspace.Space{Size: 1 << 30, Free: 1 << 30}, nil },
		}),
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { _ = r.w.Run(ctx) })
	r.end = func() { cancel(); wg.Wait() }
	synctest.Wait()
}

func as(id string, change ...func(*api.Assignment)) *api.Assignment {
	a := &api.Assignment{
		TaskId: id, Desired: run, Status: &api.TaskStatus{TaskId: id, State: pending},
		Stack: "web", Service: "app", Slot: "web/app.1", Version: "v1", Spec: &api.TaskSpec{Runtime: "fake"},
	}
	for _, c := range change {
		c(a)
	}
	return a
}

// wasUp changes an assignment to that of a task whose last status was running and ready.
func wasUp(a *api.Assignment) {
	a.Status = &api.TaskStatus{TaskId: a.TaskId, State: up, Ready: true}
}

func (r *rig) assign(full bool, tasks ...*api.Assignment) {
	r.w.Assign(&api.Assignments{Full: full, Tasks: tasks})
	r.settle(0)
}

// settle lets d pass, waits until all goroutines are blocked, and collects the statuses.
func (r *rig) settle(d time.Duration) {
	if d > 0 {
		_ = sleep(context.Background(), d)
	}
	synctest.Wait()
	for _, s := range r.w.Statuses() {
		if old := r.known[s.TaskId]; old != nil && s.State < old.State {
			r.Errorf("%s went from %s to %s", s.TaskId, old.State, s.State)
		}
		r.known[s.TaskId] = s
	}
}

func (r *rig) want(id string, state api.TaskState, ready bool, message string) {
	r.Helper()
	s := r.known[id]
	if s.GetState() != state || s.GetReady() != ready ||
		!strings.Contains(s.GetMessage(), message) || message == "" && s.GetMessage() != "" {
		r.Errorf("%s is %v, want %s, ready %v, %q", id, s, state, ready, message)
	}
}

func TestResultsOfStartAndWaitAreNotInspectedAgain(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"))
		r.rt.exit("a", 0)
		r.settle(0)
		r.want("a", complete, false, "exited with code 0")
		calls := map[string]int{}
		for _, c := range r.w.RuntimeCalls() {
			calls[c.Call] = int(c.Count)
		}
		if n := calls["inspect"]; n != 3 { // before it is prepared, started, and left alone
			r.Errorf("it was inspected %d times", n)
		}
	})
}

func TestRunsToItsEnd(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.slow = 5 * time.Second
		r.assign(true, as("a"))
		r.want("a", preparing, false, "pulling")
		r.settle(6 * time.Second)
		r.want("a", up, true, "")
		if s := r.known["a"]; s.RuntimeId != "rt-a" || s.Address != "10.0.0.1" || s.Adopted ||
			s.ReadySince == nil || s.StartedAt == nil {
			t.Errorf("got %v", s)
		}
		r.rt.things["a"].lines = []string{"first", "cannot bind: address in use"}
		r.rt.exit("a", 1)
		r.settle(0)
		r.want("a", failed, false, "cannot bind: address in use; exited with code 1")
		if !r.known["a"].MoreOutput {
			t.Error("its log has more than that line")
		}
		r.settle(time.Hour)
		if r.rt.done("start", "a") != 1 || r.rt.done("remove", "a") != 0 {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

func TestAVolumeOfAnotherUser(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", func(a *api.Assignment) {
			a.Spec.User, a.Spec.Mounts = "70", []*api.Mount{{Type: "volume", Source: "db", Target: "/data"}}
			a.Volumes = []*api.VolumeSpec{{Name: "db"}}
		}))
		r.rt.things["a"].lines = []string{"mkdir /data/x: permission denied"}
		r.rt.exit("a", 1)
		r.settle(0)
		r.want("a", failed, false, `mkdir /data/x: permission denied; exited with code 1; `+
			`volume db may belong to another user: declare it with owner = "70:0"`)
	})
}

func TestExitZeroIsComplete(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"))
		r.rt.exit("a", 0)
		r.settle(0)
		r.want("a", complete, false, "exited with code 0")
	})
}

// A service that exits with code 0 because its host shuts down hasn't completed.
func TestExitZeroBeforeAReboot(t *testing.T) {
	bubble(t, func(r *rig) {
		job := func(a *api.Assignment) { a.Mode = api.ModeJob }
		r.assign(true, as("server"), as("job", job))
		r.end()
		r.rt.exit("server", 0)
		r.rt.exit("job", 0)
		r.rt.booted = time.Now().Add(time.Second)
		r.settle(time.Minute)
		r.begin()
		r.assign(true, as("server", wasUp), as("job", job, wasUp), as("seed"))
		r.rt.exit("seed", 0)
		r.settle(0)
		r.want("server", failed, false, "exited with code 0 when its host or runtime shut down")
		r.want("job", complete, false, "exited with code 0")
		r.want("seed", complete, false, "exited with code 0")
	})
}

func TestACrashOfTheHostIsNotBlamedOnTheTask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("server"))
		r.end()
		r.rt.exit("server", 255)
		r.rt.booted = time.Now().Add(time.Second)
		r.settle(time.Minute)
		r.begin()
		r.assign(true, as("server", wasUp), as("later"))
		r.rt.exit("later", 255)
		r.settle(0)
		r.want("server", failed, false, "ended when its host or runtime crashed")
		r.want("later", failed, false, "exited with code 255")
	})
}

func TestPrepareFails(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.prepare = errors.New("there is no image \"nope\"")
		r.assign(true, as("a"))
		r.want("a", failed, false, "there is no image \"nope\"")
		if r.rt.done("start", "a") != 0 {
			t.Error("started")
		}
	})
}

// A fault of the host is reported and retried; the task doesn't fail.
func TestHostFault(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.prepare = errors.New("write /var/lib/docker/x: no space left on device")
		r.assign(true, as("a"))
		r.settle(5 * time.Second)
		r.want("a", preparing, false, "write /var/lib/docker/x: no space left on device")
		if n := r.rt.done("prepare", "a"); n < 3 {
			t.Errorf("it was tried %d times", n)
		}
		r.rt.mu.Lock()
		r.rt.prepare = nil
		r.rt.mu.Unlock()
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
		if s := r.known["a"]; s.HostFaultSince != nil {
			t.Errorf("its host is still at fault: %v", s)
		}
	})
}

// The engine stops a task once its held successor is prepared, and neither could start on a full disk.
func TestASuccessorIsNotPreparedOnAFullDisk(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.isFull.Store(true)
		held := func(a *api.Assignment) { a.Hold = true }
		r.assign(true, as("successor", held), as("other"))
		r.settle(5 * time.Second)
		r.want("successor", preparing, false, "its disk is full")
		if s := r.known["successor"]; s.PreparedAt != nil || s.HostFaultSince == nil {
			t.Errorf("its status is %v", s)
		}
		r.want("other", up, true, "") // nothing is lost by trying

		r.rt.isFull.Store(false)
		r.settle(2 * time.Second)
		if s := r.known["successor"]; s.PreparedAt == nil || s.HostFaultSince != nil {
			t.Errorf("with room, its status is %v", s)
		}
	})
}

func TestUnknownRuntime(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", func(a *api.Assignment) { a.Spec.Runtime = "vm" }))
		r.want("a", failed, false, `this node has no runtime "vm"`)
		r.w.Assign(&api.Assignments{Removed: []string{"a"}})
		r.settle(0)
		if !r.w.IsEmpty() {
			t.Error("it is not forgotten")
		}
	})
}

// A task without a check of its own has that of its image, except for jobs and those that want none.
func TestCheckOfTheImage(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.health = &api.HealthCheck{Type: "ready", Command: []string{"/bin/sh", "-c", "curl  localhost"}}
		r.assign(true,
			as("a"), as("job", func(a *api.Assignment) { a.Mode = "job" }),
			as("own", func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "live"} }),
			as("none", func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "none"} }),
		)
		r.want("a", starting, false,
			"waiting for its first good health check, which its image declares: curl localhost")
		r.want("own", starting, false, "waiting for its first good health check")
		r.want("job", up, true, "")
		r.want("none", up, true, "")
		for _, id := range []string{"a", "own", "job", "none"} {
			if s := r.known[id]; (s.ImageHealth != nil) != (id == "a") {
				t.Errorf("reported %v", s)
			}
		}
		r.health["ready"] <- worker.Health{Reason: "curl localhost: exit 7"}
		r.settle(0)
		r.want("a", starting, false, "its image's health check failed: curl localhost: exit 7")
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want("a", up, true, "")
	})
}

// An older agent has run a task without the check of its image. The check only counts once it has succeeded, so that an
// upgrade takes no service down whose image has a bad one.
func TestUpgradeFindsTheCheckOfTheImage(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"))
		r.want("a", up, true, "")
		r.rt.things["a"].seen.Health = &api.HealthCheck{Type: "ready"}
		failed := worker.Health{Reason: "no answer", GivenUp: true}
		for range 2 { // the agent after the next doesn't know better
			r.begin()
			r.assign(true, as("a", wasUp))
			r.want("a", up, true, "")
			r.health["ready"] <- failed
			r.settle(0)
			r.want("a", up, true, "")
			if r.known["a"].ImageHealth != nil {
				t.Error("a check that doesn't count is reported")
			}
		}
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want("a", up, true, "")
		if r.known["a"].ImageHealth == nil {
			t.Error("the check isn't reported")
		}
		r.health["ready"] <- failed
		r.settle(0)
		r.want("a", up, false, "its image's health check failed: no answer")
		if r.rt.done("start", "a") != 1 || r.rt.done("stop", "a") != 0 {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

func TestReadinessGates(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "ready"} }))
		r.want("a", starting, false, "waiting for its first good health check")
		r.health["ready"] <- worker.Health{Reason: "connection refused"}
		r.settle(0)
		r.want("a", starting, false, "health check failed: connection refused")
		r.health["ready"] <- worker.Health{Healthy: true}
		r.settle(0)
		r.want("a", up, true, "")
		r.health["ready"] <- worker.Health{Reason: "503", GivenUp: true}
		r.settle(0)
		r.want("a", up, false, "health check failed: 503")
		if r.rt.done("stop", "a") != 0 {
			t.Error("readiness is no reason to stop a task")
		}
	})
}

// A task that fails its liveness check has failed, whatever its exit code after
// the stop signal.
func TestLiveness(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.grace = 3 * time.Second
		r.assign(true, as("a", func(a *api.Assignment) {
			a.Spec.Health, a.Spec.Liveness = &api.HealthCheck{Type: "ready"}, &api.HealthCheck{Type: "live"}
		}))
		r.health["ready"] <- worker.Health{Healthy: true}
		r.health["live"] <- worker.Health{Reason: "not yet"}
		r.settle(0)
		r.want("a", up, true, "")
		r.health["live"] <- worker.Health{Reason: "hangs", GivenUp: true}
		r.settle(4 * time.Second)
		r.want("a", failed, false, "failed its liveness check: hangs")
		if r.rt.done("stop", "a") != 1 {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

func TestStop(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.grace = 2 * time.Second
		r.assign(true, as("a"))
		r.assign(false, &api.Assignment{TaskId: "a", Desired: stop, Drained: true})
		r.want("a", api.TaskState_TASK_STATE_STOPPING, false, "")
		r.settle(3 * time.Second)
		r.want("a", stopped, false, "")
		r.assign(false, &api.Assignment{TaskId: "a", Desired: run}) // too late
		r.settle(time.Minute)
		r.want("a", stopped, false, "")
	})
}

// A task that has to stop keeps serving until the engine reports it drained.
func TestStopWaitsUntilDrained(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"))
		r.assign(false, &api.Assignment{TaskId: "a", Desired: stop})
		r.settle(time.Minute)
		r.want("a", up, true, "")
		r.assign(false, &api.Assignment{TaskId: "a", Desired: stop, Drained: true})
		r.settle(time.Second)
		r.want("a", stopped, false, "")
	})
}

// STOP cancels a long preparation at once, and the task never starts.
func TestStopInterruptsPrepare(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.slow = time.Hour
		r.assign(true, as("a"))
		r.want("a", preparing, false, "pulling")
		start := time.Now()
		r.assign(false, &api.Assignment{TaskId: "a", Desired: stop, Drained: true})
		r.want("a", stopped, false, "")
		if time.Since(start) > 0 || r.rt.done("start", "a") != 0 {
			t.Errorf("after %s: %q", time.Since(start), r.rt.calls)
		}
	})
}

func TestNotBefore(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", func(a *api.Assignment) { a.NotBefore = timestamppb.New(time.Now().Add(time.Minute)) }))
		r.settle(59 * time.Second)
		if r.rt.done("prepare", "a") != 0 {
			t.Error("too early")
		}
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
	})
}

func TestNotBeforeEndsWithStop(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", func(a *api.Assignment) { a.NotBefore = timestamppb.New(time.Now().Add(time.Hour)) }))
		r.assign(false, &api.Assignment{TaskId: "a", Desired: stop, Drained: true})
		r.want("a", stopped, false, "")
	})
}

func TestInspectIsRetried(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.inspect = errors.New("the daemon does not answer")
		r.assign(true, as("a"))
		r.want("a", pending, false, "the daemon does not answer")
		r.settle(10 * time.Second)
		r.rt.mu.Lock()
		r.rt.inspect = nil
		r.rt.mu.Unlock()
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
	})
}

// An error of the runtime is no longer the task's message once the runtime works again.
func TestNoStaleMessage(t *testing.T) {
	bubble(t, func(r *rig) {
		const fault = "removal of container x is already in progress"
		r.rt.wait = errors.New(fault)
		r.assign(true, as("a"), as("b", func(a *api.Assignment) { a.Spec.Health = &api.HealthCheck{Type: "ready"} }))
		r.want("a", up, true, "")
		r.want("b", starting, false, fault)
		r.rt.mu.Lock()
		r.rt.wait = nil
		r.rt.mu.Unlock()
		r.settle(2 * time.Second)
		r.want("a", up, true, "")
		r.want("b", starting, false, "waiting for its first good health check")
	})
}

// A new worker adopts the tasks of the one before it without restarting them.
func TestAdoption(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"), as("b"))
		r.begin()
		r.rt.exit("b", 0) // while no worker is running
		r.assign(true, as("a", wasUp), as("b", wasUp))
		r.want("a", up, true, "")
		r.want("b", complete, false, "exited with code 0")
		if !r.known["a"].Adopted || r.rt.done("start", "a") != 1 || r.rt.done("prepare", "a") != 1 {
			t.Errorf("%v, calls: %q", r.known["a"], r.rt.calls)
		}
		r.rt.exit("a", 9)
		r.settle(0)
		r.want("a", failed, false, "exited with code 9")
	})
}

// A task that disappeared while no agent was running has failed; it isn't started again.
func TestVanished(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a", wasUp))
		r.want("a", failed, false, "it disappeared")
		if r.rt.done("prepare", "a")+r.rt.done("start", "a") != 0 {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

// A new agent doesn't know what an earlier one has left until it has swept.
func TestBareOnlyAfterASweep(t *testing.T) {
	bubble(t, func(r *rig) {
		before := r.w.IsEmpty()
		r.assign(true)
		if after := r.w.IsEmpty(); before || !after {
			t.Errorf("bare before the first assignments: %v, after them: %v", before, after)
		}
	})
}

// A service that sleeps finds its network again, until its stack is stopped or removed.
func TestKeep(t *testing.T) {
	bubble(t, func(r *rig) {
		r.w.Keep(map[string]bool{"web": true})
		r.assign(true, as("a"))
		r.assign(true)
		if len(r.rt.things) != 0 || !r.rt.kept["web"] || r.w.IsEmpty() {
			t.Errorf("pruned all but %v; calls: %q", r.rt.kept, r.rt.calls)
		}
		r.w.Keep(nil)
		r.settle(0)
		if r.rt.kept["web"] || !r.w.IsEmpty() {
			t.Errorf("pruned all but %v", r.rt.kept)
		}
	})
}

// A task that waits for an earlier one with its id doesn't start once it is no longer assigned.
func TestRemoveAWaitingTask(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"))
		again := as("a", func(a *api.Assignment) { a.CreatedAt = timestamppb.Now() })
		r.w.Assign(&api.Assignments{Tasks: []*api.Assignment{again}})
		r.assign(true)
		if len(r.rt.things) != 0 || !r.w.IsEmpty() {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

func TestRemove(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"), as("b", func(a *api.Assignment) { a.Stack = "other" }))
		r.w.Assign(&api.Assignments{Removed: []string{"a"}})
		r.settle(0)
		if r.rt.things["a"] != nil || r.rt.things["b"] == nil || r.rt.done("stop", "a") != 1 {
			t.Errorf("calls: %q", r.rt.calls)
		}
		if r.rt.kept["web"] || !r.rt.kept["other"] {
			t.Errorf("pruned all but %v", r.rt.kept)
		}
		r.assign(true) // nothing is left
		if len(r.rt.things) != 0 || !r.w.IsEmpty() {
			t.Errorf("calls: %q", r.rt.calls)
		}
	})
}

// Tasks that the engine has not assigned are removed, but not those that it assigns
// while the runtimes are being listed.
func TestSweep(t *testing.T) {
	bubble(t, func(r *rig) {
		ctx := r.Context()
		stray := &task.Task{ID: "stray"}
		if err := r.rt.Prepare(ctx, stray, func(string) {}); err != nil {
			t.Fatal(err)
		}
		if _, err := r.rt.Start(ctx, stray); err != nil {
			t.Fatal(err)
		}
		r.rt.listDelay = 5 * time.Second
		r.assign(true, as("a"))
		r.assign(false, as("new"))
		r.settle(10 * time.Second)
		if r.rt.things["stray"] != nil || r.rt.done("stop", "stray") != 1 {
			t.Error("the stray is left")
		}
		r.want("a", up, true, "")
		r.want("new", up, true, "")
		if r.rt.done("stop", "new") != 0 {
			t.Error("a task that came meanwhile was stopped")
		}
	})
}

// A session may be open before the worker's goroutine runs.
func TestSweepAfterEarlyAssignments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rt, stray := newFake(), &task.Task{ID: "stray"}
		if err := rt.Prepare(t.Context(), stray, func(string) {}); err != nil {
			t.Fatal(err)
		}
		w := worker.New(worker.Config{Runtimes: []worker.Runtime{rt}, Logger: slog.New(slog.DiscardHandler)})
		w.Assign(&api.Assignments{Full: true})
		go w.Run(t.Context())
		synctest.Wait()
		if rt.things["stray"] != nil || !w.IsEmpty() {
			t.Errorf("the stray is %v, and the worker is bare: %v", rt.things["stray"], w.IsEmpty())
		}
	})
}

func TestStatusesCoalesce(t *testing.T) {
	bubble(t, func(r *rig) {
		r.w.Assign(&api.Assignments{Full: true, Tasks: []*api.Assignment{as("a"), as("b")}})
		synctest.Wait()
		if got := r.w.Statuses(); len(got) != 2 {
			t.Errorf("got %v", got)
		}
		if got := r.w.Statuses(); len(got) != 0 {
			t.Errorf("twice: %v", got)
		}
		if got := r.w.All(); len(got) != 2 {
			t.Errorf("all: %v", got)
		}
	})
}

// A long preparation reports its progress, but not often.
func TestProgressIsSparse(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.slow = time.Second
		r.w.Assign(&api.Assignments{Full: true, Tasks: []*api.Assignment{as("a")}})
		reported := map[string]bool{}
		ctx, cancel := context.WithTimeout(r.Context(), 2*time.Second)
		defer cancel()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-r.w.Changed():
				for _, s := range r.w.Statuses() {
					if s.State == api.TaskState_TASK_STATE_PREPARING && s.Message != "" {
						reported[s.Message] = true
					}
				}
			}
		}
		if len(reported) != 1 {
			t.Errorf("in one second, it has reported %v", reported)
		}
	})
}

// A task that is to stop while it starts isn't reported as stopped before that is true, and one that is removed isn't
// forgotten: its process may exist soon.
func TestStopWhileItStarts(t *testing.T) {
	bubble(t, func(r *rig) {
		r.rt.starting = time.Second
		r.assign(true, as("a"), as("b"))
		r.settle(time.Second / 2)
		r.assign(true, as("a", func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
		for range 20 {
			r.settle(time.Second / 10)
			if r.known["a"].State == stopped && r.rt.done("stop", "a") == 0 {
				t.Fatal("reported as stopped before it was")
			}
		}
		r.want("a", stopped, false, "")
		if r.known["a"].Adopted {
			t.Error("reported as adopted, though this agent has started it")
		}
		if r.rt.done("stop", "b") != 1 || r.rt.things["b"] != nil {
			t.Errorf("a task that was removed while it started is left: %v", r.rt.calls)
		}

		r.rt.starting = 1000 * time.Hour // a runtime that hangs
		r.assign(true, as("c"))
		r.assign(true, as("c", func(a *api.Assignment) { a.Desired, a.Drained = stop, true }))
		r.settle(time.Minute)
		r.want("c", stopped, false, "")
	})
}

func TestLogs(t *testing.T) {
	bubble(t, func(r *rig) {
		r.assign(true, as("a"), as("b"))
		r.rt.things["a"].lines, r.rt.things["b"].lines = []string{"a1", "a2"}, []string{"b1"}
		var got []string
		send := func(b *api.LogBatch) error {
			if b.Subscription != "s" {
				t.Errorf("got %v", b)
			}
			for _, l := range b.Lines {
				got = append(got, l.TaskId+":"+string(l.Text))
			}
			if b.Error != "" {
				got = append(got, b.Error)
			}
			if b.End {
				got = append(got, "end")
			}
			return nil
		}
		all := &api.LogRequest{Subscription: "s", TaskIds: []string{"a", "b", "c"}, Tail: -1}
		if err := r.w.Logs(r.Context(), all, send); err != nil {
			t.Fatal(err)
		}
		text := strings.Join(got, " ")
		if len(got) != 5 || !strings.Contains(text, "a:a1") || !strings.Contains(text, "b:b1") ||
			!strings.HasSuffix(text, "task c is no longer on this node end") {
			t.Errorf("got %q", got)
		}

		// With Follow, it ends with the tasks.
		got = nil
		done := make(chan error, 1)
		follow := &api.LogRequest{Subscription: "s", TaskIds: []string{"a", "b"}, Follow: true, Tail: -1}
		go func() { done <- r.w.Logs(context.Background(), follow, send) }()
		r.settle(time.Second)
		r.rt.mu.Lock()
		r.rt.things["a"].lines = append(r.rt.things["a"].lines, "a3")
		r.rt.mu.Unlock()
		r.settle(time.Second)
		r.rt.exit("a", 0)
		r.rt.exit("b", 0)
		if err := <-done; err != nil || len(got) != 5 || got[4] != "end" {
			t.Errorf("got %q, %v", got, err)
		}

		// It ends when send fails.
		gone := errors.New("gone")
		fail := func(*api.LogBatch) error { return gone }
		err := r.w.Logs(r.Context(), &api.LogRequest{TaskIds: []string{"a", "b"}, Tail: -1}, fail)
		if !errors.Is(err, gone) {
			t.Errorf("got %v", err)
		}
	})
}

// The agent confirms that it has access logs before it reads them.
func TestAccessLog(t *testing.T) {
	bubble(t, func(r *rig) {
		r.w.AccessLog = func(_ context.Context, of string, opt task.LogOptions, emit func(task.Line) error) error {
			if err := emit(task.Line{Text: fmt.Appendf(nil, "%s %d %v", of, opt.Tail, opt.Follow)}); err != nil {
				return err
			}
			return errors.New("disk broken")
		}
		var got []string
		ask := &api.LogRequest{AccessOf: "shop/web", Tail: 7}
		if err := r.w.Logs(r.Context(), ask, func(b *api.LogBatch) error {
			got = append(got, fmt.Sprintf("%v %d %q %v", b.Access, len(b.Lines), b.Error, b.End))
			for _, l := range b.Lines {
				got = append(got, string(l.Text))
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		want := []string{
			`true 0 "" false`, `false 1 "" false`, "shop/web 7 false", `false 0 "access log: disk broken" false`,
			`false 0 "" true`,
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q", got)
		}
	})
}

// With Follow, a log starts with its task, and ends if the task is removed before that.
func TestLogsOfATaskThatHasNotStarted(t *testing.T) {
	for name, prepare := range map[string]time.Duration{"preparing": time.Hour, "held": 0} {
		bubble(t, func(r *rig) {
			r.rt.slow = prepare
			hold := func(a *api.Assignment) { a.Hold = true }
			r.assign(true, as("a", hold), as("b", hold))
			var got []string
			send := func(b *api.LogBatch) error {
				for _, l := range b.Lines {
					got = append(got, string(l.Text))
				}
				return nil
			}
			ended := make(chan error, 1)
			go func() {
				follow := &api.LogRequest{TaskIds: []string{"a", "b"}, Follow: true, Tail: -1}
				ended <- r.w.Logs(r.Context(), follow, send)
			}()
			r.settle(time.Minute)
			r.assign(true, as("b"))
			r.settle(2 * prepare)
			r.rt.mu.Lock()
			r.rt.things["b"].lines = []string{"b1"}
			r.rt.mu.Unlock()
			r.settle(time.Minute)
			select {
			case err := <-ended:
				t.Errorf("%s: it ended while a task runs: %v", name, err)
			default:
			}
			r.rt.exit("b", 0)
			r.settle(time.Minute)
			select {
			case err := <-ended:
				if err != nil || len(got) != 1 {
					t.Errorf("%s: got %q, %v", name, got, err)
				}
			default:
				t.Errorf("%s: it still waits for a task that was removed", name)
			}
		})
	}
}
