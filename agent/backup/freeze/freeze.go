// Package freeze freezes tasks for a bounded time, and sees to it that they are thawed whatever happens to the agent.
// The worker decides which tasks, and keeps them from starting and stopping meanwhile. DESIGN.md has the reasons.
package freeze

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"orch/agent/task"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Runtime is a runtime that can freeze tasks. One process may thaw what another has frozen.
type Runtime interface {
	Name() string
	Inspect(ctx context.Context, id string) (task.Observed, error)
	// Freeze returns once no process of a task runs, nor of a command in it. It fails with task.ErrEnded if the task
	// isn't running, and with task.ErrPaused if something else has frozen it. After any other error, the task may be
	// frozen, and needs Thaw. Freeze outlasts ctx while its request might still take effect.
	Freeze(ctx context.Context, id string) error
	// Thaw lets a task continue, and reports whether it was still frozen. It ignores a task that isn't, or is absent.
	Thaw(ctx context.Context, id string) (wasFrozen bool, err error)
}

// Task identifies a task, or a run of a sidecar.
type Task struct{ Runtime, ID string }

// Freezer freezes the tasks of one node. It is safe for concurrent use.
type Freezer struct {
	runtimes        []Runtime
	watchdog        *Watchdog
	log             *slog.Logger
	leftovers       []order   // the pauses that an earlier agent didn't end
	busy            locks.Set // by task, from before it is frozen until it is thawed
	unlockLeftovers func()

	closed context.Context // ends with Run
	close  context.CancelCauseFunc
	mu     sync.Mutex
	pauses map[*Pause]bool // those that aren't over
}

// New returns a freezer. Without a watchdog, only this process thaws what it has frozen.
func New(runtimes []Runtime, watchdog *Watchdog, log *slog.Logger) *Freezer {
	f := &Freezer{runtimes: runtimes, watchdog: watchdog, log: log, pauses: map[*Pause]bool{}}
	f.closed, f.close = context.WithCancelCause(context.Background())
	if watchdog != nil {
		f.leftovers = watchdog.records(log)
	}
	var tasks []Task
	for _, o := range f.leftovers {
		tasks = append(tasks, o.Tasks...)
	}
	// A new pause of these tasks has to wait, or ThawLeftovers would thaw them in the middle of it. Nothing else has a
	// lock yet, so this can't fail.
	f.unlockLeftovers, _ = f.lock(f.closed, tasks)
	return f
}

// ThawLeftovers thaws the tasks that an earlier agent has left frozen. It keeps trying until ctx ends. Call it once.
func (f *Freezer) ThawLeftovers(ctx context.Context) {
	var work sync.WaitGroup
	for _, o := range f.leftovers {
		f.log.Info("thawing the tasks that were frozen when the agent ended", "tasks", o.Tasks)
		work.Go(func() { thawAll(ctx, f.runtimes, o) })
	}
	work.Wait()
	f.unlockLeftovers()
}

// shutdownTimeout is how long an agent that ends waits for its tasks to be thawed. The watchdog goes on after that.
const shutdownTimeout = 5 * time.Second

// Run waits until ctx ends, and then thaws all tasks.
func (f *Freezer) Run(ctx context.Context) {
	<-ctx.Done()
	f.close(errors.New("the agent is shutting down"))
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	for f.isPausing() {
		if !wake.Sleep(ctx, firstRetry) {
			return
		}
	}
}

func (f *Freezer) isPausing() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.pauses) > 0
}

// lock locks tasks, in one order for all callers.
func (f *Freezer) lock(ctx context.Context, tasks []Task) (unlock func(), err error) {
	var ids []string
	for _, t := range tasks {
		ids = append(ids, t.ID)
	}
	slices.Sort(ids)
	var held []func()
	unlock = func() {
		for _, unlock := range held {
			unlock()
		}
	}
	for _, id := range slices.Compact(ids) {
		next, err := f.busy.Lock(ctx, id)
		if err != nil {
			unlock()
			return nil, fmt.Errorf("task %q is still being thawed after an earlier pause: %w", id, context.Cause(ctx))
		}
		held = append(held, next)
	}
	return unlock, nil
}

// Freeze freezes all of the tasks that are running, or none. They are thawed by Pause.Thaw, when ctx ends, or maxPause
// after the first was frozen. over is called once none of them is frozen any more, even if Freeze fails.
func (f *Freezer) Freeze(ctx context.Context, tasks []Task, maxPause time.Duration, over func()) (*Pause, error) {
	p := &Pause{limit: maxPause, frozen: make(chan struct{}), over: make(chan struct{})}
	p.ctx, p.end = context.WithCancelCause(ctx)
	stop := context.AfterFunc(f.closed, func() { p.end(context.Cause(f.closed)) })
	f.mu.Lock()
	f.pauses[p] = true
	f.mu.Unlock()
	go func() {
		f.hold(p, order{Tasks: tasks, MaxPause: maxPause})
		stop()
		over()
		close(p.over)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.pauses, p)
	}()
	select {
	case <-p.frozen:
		return p, nil
	case <-p.ctx.Done():
		_, err := p.Thaw()
		return nil, err
	}
}

// hold carries a pause out, and returns once its tasks are thawed.
func (f *Freezer) hold(p *Pause, o order) {
	unlock, err := f.lock(p.ctx, o.Tasks)
	if err != nil {
		p.end(err)
		return
	}
	defer unlock()
	if f.watchdog == nil || len(o.Tasks) == 0 {
		hold(p.ctx, f.runtimes, o, p.note)
		return
	}
	if o.Record, err = f.watchdog.record(o); err != nil {
		p.end(fmt.Errorf("cannot record which tasks are frozen: %w", err))
		return
	}
	if err := f.watchdog.hold(p.ctx, o, p.note); err != nil {
		// The watchdog has died or never started, so the pause fails, and this process thaws the tasks.
		p.note(newEvent(thawed, err))
		thawAll(context.Background(), f.runtimes, o)
	}
}
