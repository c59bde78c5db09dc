package worker_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// fake is a runtime in memory. Its tasks outlive a worker.
type fake struct {
	mu        sync.Mutex
	things    map[string]*thing
	calls     []string
	inspect   error         // of the next Inspect
	wait      error         // of the next Wait
	slow      time.Duration // Prepare takes
	prepare   error
	starting  time.Duration // Start takes, also if it is canceled
	perLine   time.Duration // Logs takes
	listDelay time.Duration
	stuck     string        // the task for which Inspect times out, and so List does
	grace     time.Duration // Stop takes
	kept      map[string]bool
	deletes   bool             // the last Prune was also for volumes
	started   *task.Task       // as the last Start got it
	health    *api.HealthCheck // of all images
	down      error            // of the calls that use answer
	hung      chan struct{}    // those calls block until it is closed
	visible   bool             // Find sees the processes of tasks
	booted    time.Time        // as Started returns it
	exits     bool             // tasks have exited when Start returns
	filesOf   string           // the task of the last SyncFiles
	rewrites  bool             // Rewrite is supported

	isReadOnly atomic.Bool // its disk
	isFull     atomic.Bool // its disk
	hidesFiles atomic.Bool // its volumes do

	scriptsFail atomic.Bool
}

type thing struct {
	seen  task.Observed
	ended chan struct{}
	lines []string
	died  bool // its process has ended, which the runtime hasn't noticed
}

func newFake() *fake { return &fake{things: map[string]*thing{}} }

func (f *fake) call(what, id string) { f.calls = append(f.calls, what+" "+id) }

func (f *fake) Name() string { return "fake" }

func (f *fake) Facts(ctx context.Context) *api.RuntimeFacts {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // as Docker's ping
	defer cancel()
	if f.isReadOnly.Load() {
		return &api.RuntimeFacts{Name: "fake", Error: "its disk takes no writes", Unwritable: true}
	}
	if err := f.answer(ctx); err != nil {
		return &api.RuntimeFacts{Name: "fake", Error: "no answer"}
	}
	return &api.RuntimeFacts{Name: "fake"}
}

// answer fails or blocks as a call to a daemon does that is down or hangs.
func (f *fake) answer(ctx context.Context) error {
	f.mu.Lock()
	down, hung := f.down, f.hung
	f.mu.Unlock()
	if hung != nil {
		select {
		case <-hung:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return down
}

func (f *fake) Find(runtimeID string, _ int) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, th := range f.things {
		if f.visible && th.seen.RuntimeID == runtimeID && th.seen.Phase == task.Running && !th.died {
			return th.seen.Processes.PID
		}
	}
	return 0
}

func sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-t.C:
		return nil
	}
}

func (f *fake) Prepare(ctx context.Context, t *task.Task, progress func(string)) error {
	f.mu.Lock()
	f.call("prepare", t.ID)
	slow, err := f.slow, f.prepare
	f.mu.Unlock()
	for i := range 10 {
		progress("pulling" + strings.Repeat(".", i))
		if err := sleep(ctx, slow/10); err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.things[t.ID] == nil {
		f.things[t.ID] = &thing{seen: task.Observed{TaskID: t.ID, Phase: task.Created}, ended: make(chan struct{})}
	}
	return nil
}

func (f *fake) Start(ctx context.Context, t *task.Task) (task.Observed, error) {
	f.mu.Lock()
	f.call("start", t.ID)
	slow := f.starting
	f.started = t
	f.mu.Unlock()
	if err := sleep(ctx, slow); err != nil {
		time.AfterFunc(slow, func() { _, _ = f.run(t) })
		return task.Observed{}, err
	}
	return f.run(t)
}

func (f *fake) run(t *task.Task) (task.Observed, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	th := f.things[t.ID]
	if th == nil {
		return task.Observed{}, errors.New("not prepared")
	}
	th.seen.Phase, th.seen.StartedAt = task.Running, time.Now()
	th.seen.RuntimeID, th.seen.Address, th.seen.Health = "rt-"+t.ID, "10.0.0.1", f.health
	th.seen.Processes = task.Processes{PID: len(t.ID), Cgroup: t.ID, Network: true}
	if f.exits {
		th.seen.Phase, th.seen.ExitCode = task.Exited, 1
	}
	return th.seen, nil
}

func (f *fake) Inspect(ctx context.Context, id string) (task.Observed, error) {
	if err := f.answer(ctx); err != nil {
		return task.Observed{}, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.inspect; err != nil {
		return task.Observed{}, err
	}
	if id == f.stuck {
		return task.Observed{}, context.DeadlineExceeded
	}
	if th := f.things[id]; th != nil {
		return th.seen, nil
	}
	return task.Observed{TaskID: id}, nil
}

func (f *fake) Wait(ctx context.Context, id string) (task.Observed, error) {
	f.mu.Lock()
	th, err := f.things[id], f.wait
	f.mu.Unlock()
	if th == nil || err != nil {
		return task.Observed{}, err
	}
	select {
	case <-ctx.Done():
		return task.Observed{}, ctx.Err()
	case <-th.ended:
		return th.seen, nil
	}
}

func (f *fake) Stop(ctx context.Context, t *task.Task) error {
	f.mu.Lock()
	f.call("stop", t.ID)
	grace := f.grace
	f.mu.Unlock()
	if err := f.answer(ctx); err != nil {
		return err
	}
	if err := sleep(ctx, grace); err != nil {
		return err
	}
	f.exit(t.ID, 0)
	return nil
}

// exit ends a task as if it had exited by itself.
func (f *fake) exit(id string, code int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if th := f.things[id]; th != nil && th.seen.Phase == task.Running {
		th.seen.Phase, th.seen.ExitCode, th.seen.EndedAt = task.Exited, code, time.Now()
		close(th.ended)
	}
}

func (f *fake) CheckRoom() error {
	if f.isFull.Load() {
		return errors.New("its disk is full")
	}
	return nil
}

func (f *fake) Started(ctx context.Context) (time.Time, error) {
	err := f.answer(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.booted, err
}

func (f *fake) Remove(_ context.Context, id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.call("remove", id)
	delete(f.things, id)
	return nil
}

func (f *fake) List(ctx context.Context) ([]task.Observed, error) {
	if err := f.answer(ctx); err != nil {
		return nil, err
	}
	if err := sleep(ctx, f.listDelay); err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.things[f.stuck] != nil {
		return nil, context.DeadlineExceeded
	}
	var all []task.Observed
	for _, th := range f.things {
		all = append(all, th.seen)
	}
	return all, nil
}

// Exec supports these commands: echo TEXT, exit TEXT (with code 3), killed TEXT, hang TEXT and sh SCRIPT.
func (f *fake) Exec(ctx context.Context, id string, c *task.Command) (int, error) {
	if err := f.answer(ctx); err != nil {
		return -1, err
	}
	f.mu.Lock()
	th := f.things[id]
	running := th != nil && th.seen.Phase == task.Running
	f.mu.Unlock()
	if !running {
		return -1, errors.New("it is not running")
	}
	_, _ = io.WriteString(c.Stdout, c.Argv[1])
	switch c.Argv[0] {
	case "echo":
		return 0, nil
	case "exit":
		return 3, nil
	case "sh":
		if f.scriptsFail.Load() {
			return 1, nil
		}
		return 0, nil
	case "killed":
		return 137, nil
	case "hang":
		<-ctx.Done()
		return -1, ctx.Err()
	}
	return -1, errors.New("no such program")
}

func (f *fake) Logs(ctx context.Context, id string, opt task.LogOptions, emit func(task.Line) error) error {
	f.mu.Lock()
	th := f.things[id]
	f.mu.Unlock()
	if th == nil {
		return nil
	}
	for i := 0; ; i++ {
		f.mu.Lock()
		lines, phase, delay := th.lines, th.seen.Phase, f.perLine
		f.mu.Unlock()
		if i == 0 && opt.Tail > 0 {
			i = max(0, len(lines)-opt.Tail)
		}
		if i < len(lines) {
			if delay > 0 && sleep(ctx, delay) != nil {
				return ctx.Err()
			}
			if err := emit(task.Line{Stream: "stdout", Time: time.Now(), Text: []byte(lines[i])}); err != nil {
				return err
			}
			continue
		}
		if !opt.Follow || phase == task.Exited {
			return nil
		}
		if err := sleep(ctx, 10*time.Millisecond); err != nil {
			return err
		}
		i--
	}
}

func (f *fake) Prune(_ context.Context, keep map[string]bool, volumes bool) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.kept, f.deletes = keep, volumes
	return nil
}

func (f *fake) done(what, id string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	n := 0
	for _, c := range f.calls {
		if c == what+" "+id {
			n++
		}
	}
	return n
}

func (f *fake) Rewrite(string, []*api.TaskFile) error {
	if !f.rewrites {
		return errors.ErrUnsupported
	}
	return nil
}

func (f *fake) Attach(context.Context, string, *task.Command) error { return errors.ErrUnsupported }
func (f *fake) Signal(context.Context, string, string) error        { return errors.ErrUnsupported }
