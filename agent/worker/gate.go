package worker

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"orch/agent/task"
)

// gate makes pauses and the calls that could let a frozen task run (starts, stops and signals) exclude each other. Such
// a call enters the gate and leaves it afterwards. A pause closes the gate for its tasks once none of them is inside.
type gate struct {
	mu      sync.Mutex
	closed  []*barrier
	inside  map[*task.Task]int // how many calls for a task are in progress
	changed chan struct{}      // closed and replaced by change, to wake those who wait
}

// barrier closes the gate for the tasks of one pause, including those that are assigned later.
type barrier struct {
	selects func(*task.Task) bool
	abort   context.CancelCauseFunc // ends the pause early
}

func newGate() *gate { return &gate{inside: map[*task.Task]int{}, changed: make(chan struct{})} }

// await calls done with g.mu held, now and after each change, until it returns true or ctx ends.
func (g *gate) await(ctx context.Context, done func() bool) error {
	for {
		g.mu.Lock()
		ok, changed := done(), g.changed
		g.mu.Unlock()
		if ok {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-changed:
		}
	}
}

// change calls do with g.mu held, and wakes those who wait.
func (g *gate) change(do func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	do()
	close(g.changed)
	g.changed = make(chan struct{})
}

// isClosed reports whether a pause selects a task; g.mu is held.
func (g *gate) isClosed(t *task.Task) bool {
	return slices.ContainsFunc(g.closed, func(c *barrier) bool { return c.selects(t) })
}

// pausePolicy says what a caller of enter does about the pauses that select its task.
type pausePolicy int

const (
	awaitPauses pausePolicy = iota
	abortPauses             // the task has to stop, even though that fails a snapshot
)

// enter waits until no pause selects a task, and lets none begin until leave is called.
func (g *gate) enter(ctx context.Context, t *task.Task, policy pausePolicy) (leave func(), err error) {
	err = g.await(ctx, func() bool {
		if !g.isClosed(t) {
			g.inside[t]++
			return true
		}
		for _, c := range g.closed {
			if policy == abortPauses && c.selects(t) {
				c.abort(fmt.Errorf("task %s had to stop during the pause", t.ID))
			}
		}
		return false
	})
	return func() {
		g.change(func() {
			g.inside[t]--
			if g.inside[t] == 0 {
				delete(g.inside, t)
			}
		})
	}, err
}

// close waits until no task of a barrier is being started or stopped and none of the actors is in another pause, and
// closes the gate until open is called.
func (g *gate) close(ctx context.Context, c *barrier, actors []*actor) (open func(), err error) {
	var busy string
	err = g.await(ctx, func() bool {
		for t := range g.inside {
			if c.selects(t) {
				busy = "task " + t.ID + " is still starting or stopping"
				return false
			}
		}
		for _, a := range actors {
			if g.isClosed(a.t) {
				busy = "task " + a.t.ID + " is still frozen for another snapshot"
				return false
			}
		}
		g.closed = append(g.closed, c)
		return true
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", busy, err)
	}
	return func() {
		g.change(func() { g.closed = slices.DeleteFunc(g.closed, func(o *barrier) bool { return o == c }) })
	}, nil
}
