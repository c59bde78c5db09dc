package worker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"orch/agent/backup/freeze"
	"orch/agent/health"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

func newFreezer(c Config) *freeze.Freezer {
	var all []freeze.Runtime
	for _, r := range c.Runtimes {
		if able, ok := r.(freeze.Runtime); ok {
			all = append(all, able)
		}
	}
	return freeze.New(all, c.Watchdog, c.Logger)
}

// ThawLeftovers thaws the tasks that an earlier agent has left frozen. It needs neither Run nor assignments, and keeps
// trying until ctx ends. A worker with a Watchdog must call it once.
func (w *Worker) ThawLeftovers(ctx context.Context) { w.freezer.ThawLeftovers(ctx) }

// Freeze freezes tasks with their sidecars and the commands that run in them, all or none. Those that aren't running
// don't start during the pause. The tasks are thawed by thaw, when ctx ends, when one of them has to stop, or after
// maxPause. thaw returns an error unless all of them stayed frozen until it was called.
func (w *Worker) Freeze(ctx context.Context, taskIDs []string, maxPause time.Duration) (thaw func() error, err error) {
	for _, id := range taskIDs {
		if _, known := w.status(id); !known {
			return nil, fmt.Errorf("cannot freeze task %q: it is not on this node", id)
		}
	}
	isNamed := func(t *task.Task) bool { return slices.Contains(taskIDs, task.MainID(t.ID)) }
	p, err := w.pause(ctx, nil, isNamed, maxPause)
	if err != nil {
		return nil, err
	}
	return func() error {
		_, err := p.Thaw()
		return err
	}, nil
}

// FreezeWriters is like Freeze for all tasks that may write to a row, including those that are assigned during the
// pause.
func (w *Worker) FreezeWriters(ctx context.Context, row *api.Volume, maxPause time.Duration) (*freeze.Pause, error) {
	return w.pause(ctx, row, func(t *task.Task) bool { return t.MayWrite(row) }, maxPause)
}

// IsFrozen reports whether this agent keeps a task frozen, or is about to.
func (w *Worker) IsFrozen(id string) bool {
	actors := w.selected(func(t *task.Task) bool { return t.ID == id })
	w.gate.mu.Lock()
	defer w.gate.mu.Unlock()
	return len(actors) > 0 && w.gate.isClosed(actors[0].t)
}

// settleTimeout is how long a pause waits for its tasks to finish starting or stopping.
const settleTimeout = 5 * time.Minute

// pause freezes the tasks that selects returns true for. row is the volume that they write to, or nil.
func (w *Worker) pause(
	ctx context.Context, row *api.Volume, selects func(*task.Task) bool, maxPause time.Duration,
) (*freeze.Pause, error) {
	deadline := time.Now().Add(settleTimeout)
	if err := w.awaitUnknownWriters(ctx, row, deadline); err != nil {
		return nil, fmt.Errorf("cannot freeze the tasks: %w", err)
	}
	waiting, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	open, err := w.gate.close(waiting, &barrier{selects, abort}, w.selected(selects))
	if err != nil {
		abort(nil)
		return nil, fmt.Errorf("cannot freeze the tasks: %w", err)
	}
	endPause := func() {
		open()
		abort(nil)
	}
	w.countPause(selects)
	// The actors are selected again, because tasks may have started while the gate was still open.
	tasks, err := w.runningOf(ctx, w.selected(selects))
	if err != nil {
		endPause()
		return nil, fmt.Errorf("cannot freeze the tasks: %w", err)
	}
	return w.freezer.Freeze(ctx, tasks, maxPause, endPause)
}

// selected returns the actors whose tasks selects returns true for.
func (w *Worker) selected(selects func(*task.Task) bool) (all []*actor) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		if !a.forgotten && a.runtime != nil && selects(a.t) {
			all = append(all, a)
		}
	}
	return all
}

// countPause makes the health checks of tasks and sidecars disregard the probes that are in progress, which the pause
// may cause to time out. A check repeats its probe if the count from awaitThaw has changed meanwhile.
func (w *Worker) countPause(selects func(*task.Task) bool) {
	actors := append(w.selected(selects), w.inner.selected(selects)...)
	w.gate.change(func() {
		for _, a := range actors {
			a.pauses++
		}
	})
}

// runningOf returns what runs of the actors' tasks and their sidecars.
func (w *Worker) runningOf(ctx context.Context, actors []*actor) (all []freeze.Task, err error) {
	for _, a := range actors {
		// The holder of the network mounts nothing, so it needn't be frozen.
		isPart := func(id string) bool { return task.MainID(id) == a.t.ID && id != a.t.Network }
		ids, err := w.runningAmong(ctx, a.runtime, isPart)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			all = append(all, freeze.Task{Runtime: a.runtime.Name(), ID: id})
		}
	}
	return all, nil
}

// runningAmong returns the ids of the selected tasks and sidecars that run. selects is called with w.mu held. It
// inspects them one by one, because a listing fails if any task of the node hangs.
func (w *Worker) runningAmong(ctx context.Context, r Runtime, selects func(id string) bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	candidates, err := w.idsThatMayExist(ctx, r)
	if err != nil {
		return nil, err
	}
	var selected []string
	w.mu.Lock()
	for _, id := range candidates {
		if selects(id) {
			selected = append(selected, id)
		}
	}
	w.mu.Unlock()
	var running []string
	for _, id := range selected {
		seen, err := r.Inspect(ctx, id)
		if err != nil {
			return nil, fmt.Errorf("it is unknown whether task %s runs: %w", id, err)
		}
		if seen.Phase == task.Running {
			running = append(running, id)
		}
	}
	return running, nil
}

// idsThatMayExist returns the sorted ids of the tasks and sidecars that a runtime may have. Each of them has an actor
// or was found by a sweep, so the runtime only has to list them before the first sweep.
func (w *Worker) idsThatMayExist(ctx context.Context, r Runtime) (ids []string, err error) {
	w.mu.Lock()
	found, isListed := w.found[r.Name()]
	w.mu.Unlock()
	if !isListed {
		found, err = r.List(ctx)
		if err != nil {
			return nil, err
		}
	}
	for _, o := range found {
		ids = append(ids, o.TaskID)
	}
	usesRuntime := func(t *task.Task) bool { return t.Spec.Runtime == r.Name() }
	for _, a := range append(w.selected(usesRuntime), w.inner.selected(usesRuntime)...) {
		ids = append(ids, a.t.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

// awaitUnknownWriters waits until every running task that may write to a row has an actor. The mounts of the others
// are unknown, so a pause would miss them. Before the first assignments, that is any task. Afterwards, it is the strays
// of the row's stack, until the sweep has stopped them. The deadline interrupts no inspection, so that the error can
// name the task.
func (w *Worker) awaitUnknownWriters(ctx context.Context, row *api.Volume, deadline time.Time) error {
	r := w.runtimes[row.GetRuntime()]
	if r == nil {
		return nil // there is no row, or no task of this node can mount it
	}
	isUnknownWriter := func(id string) bool {
		if w.actors[task.MainID(id)] != nil {
			return false
		}
		hasSwept := len(w.listed) > 0 // the first assignments start the first sweep
		// A scratch task never gets an actor, and has substitutes for its service's volumes, so it doesn't count.
		if !hasSwept && !task.IsScratch(id) {
			return true
		}
		return strings.HasPrefix(id, row.Stack()+"/")
	}
	for {
		ids, err := w.runningAmong(ctx, r, isUnknownWriter)
		if err != nil || len(ids) == 0 {
			return err
		}
		if time.Now().After(deadline) || !wake.Sleep(ctx, retryDelay/4) {
			return fmt.Errorf("task %s still runs, although it isn't assigned to this node", ids[0])
		}
	}
}

// awaitThaw returns once the task isn't frozen or ctx ends, with the number of times that it has been.
func (a *actor) awaitThaw(ctx context.Context) (pauses uint64) {
	_ = a.w.gate.await(ctx, func() bool {
		pauses = a.pauses
		return !a.w.gate.isClosed(a.t)
	})
	return pauses
}

// check runs a health check that rests while the task is frozen.
func (a *actor) check(ctx context.Context, check *api.HealthCheck, address string,
	exec func(ctx context.Context, argv []string) (int, string, error), report func(Health),
) {
	a.w.Checks(health.WithThaw(ctx, a.awaitThaw), check, address, exec, report)
}

// thawAndStop stops the task. A frozen one couldn't handle its stop signal.
func (a *actor) thawAndStop(ctx context.Context) error {
	leave, err := a.w.gate.enter(ctx, a.t, abortPauses)
	if err != nil {
		return err
	}
	defer leave()
	return a.runtime.Stop(ctx, a.t)
}
