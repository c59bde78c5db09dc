package freeze

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/task"
	"orch/internal/wake"
)

// order says what to freeze.
type order struct {
	Tasks    []Task
	MaxPause time.Duration
	Record   string // path of the file that lists Tasks until they are thawed; empty: none
}

// Kinds of events, in their order.
const (
	frozen = "frozen" // all tasks are; it is left out if one can't be
	ending = "ending" // they are being thawed
	thawed = "thawed" // all are; without an error, they were frozen from the first event to the second
)

// event is a step of a pause.
type event struct {
	Kind    string
	Error   string        // why the pause has failed
	Expired bool          // it has failed because it reached MaxPause
	Paused  time.Duration // from the first request to freeze until all were thawed
}

var (
	errExpired       = errors.New("the pause has reached its limit")
	errThawRequested = errors.New("the tasks were thawed on request")
)

// newEvent returns an event of a pause that has ended for a cause.
func newEvent(kind string, cause error) event {
	if cause == errThawRequested {
		return event{Kind: kind}
	}
	return event{Kind: kind, Error: cause.Error(), Expired: cause == errExpired}
}

// hold freezes tasks, and thaws them when ctx ends, when MaxPause is over, or if one can't be frozen. It returns once
// all are thawed, however long that takes. report must not block.
func hold(ctx context.Context, runtimes []Runtime, o order, report func(event)) {
	pause, end := context.WithCancelCause(context.Background())
	defer context.AfterFunc(ctx, func() { end(errThawRequested) })()
	began := time.Now()
	defer time.AfterFunc(o.MaxPause, func() { end(errExpired) }).Stop()

	var work sync.WaitGroup
	h := &holder{end: end, allFrozen: make(chan struct{})}
	h.pending.Store(int64(len(o.Tasks)))
	if len(o.Tasks) == 0 {
		close(h.allFrozen)
	}
	// Each task is on its own, so that a runtime that hangs keeps no other's task frozen.
	broken := make([]error, len(o.Tasks))
	for i, t := range o.Tasks {
		work.Go(func() { broken[i] = h.holdTask(pause, runtimeOf(runtimes, t), t) })
	}
	select {
	case <-h.allFrozen:
		report(event{Kind: frozen})
	case <-pause.Done():
	}
	<-pause.Done()
	cause := context.Cause(pause)
	report(newEvent(ending, cause))
	work.Wait()
	if err := errors.Join(broken...); err != nil && cause == errThawRequested {
		cause = err
	}
	last := newEvent(thawed, cause)
	last.Paused = time.Since(began)
	forget(o.Record)
	report(last)
}

// holder is what the goroutines for the tasks of one pause share.
type holder struct {
	end       context.CancelCauseFunc // ends the pause
	pending   atomic.Int64            // tasks that may still write
	allFrozen chan struct{}           // closed when there is none
}

// holdTask freezes a task until the pause ends, and returns an error unless the task was still frozen then. If it can't
// freeze the task, it ends the pause. r may be nil.
func (h *holder) holdTask(pause context.Context, r Runtime, t Task) error {
	if r == nil {
		h.end(fmt.Errorf("cannot freeze task %q: runtime %q doesn't support that", t.ID, t.Runtime))
		return nil
	}
	switch err := r.Freeze(pause, t.ID); {
	case err == nil:
		h.countFrozen()
	case errors.Is(err, task.ErrEnded): // It can't write, and there is nothing to thaw.
		h.countFrozen()
		return nil
	case errors.Is(err, task.ErrPaused): // Someone else has paused it, so it must stay paused.
		h.end(err)
		return nil
	default: // The request may have taken effect all the same, so the task is thawed.
		h.end(err)
	}
	<-pause.Done()
	if !thaw(context.Background(), r, t.ID) {
		return fmt.Errorf("task %q did not stay frozen: it was stopped or thawed during the pause", t.ID)
	}
	return nil
}

func (h *holder) countFrozen() {
	if h.pending.Add(-1) == 0 {
		close(h.allFrozen)
	}
}

const (
	// attemptTimeout is how long a runtime may take to answer one request to thaw a task.
	attemptTimeout = 30 * time.Second
	// firstRetry and lastRetry bound the time between those requests.
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// thaw tries until a task isn't frozen, or ctx ends. It reports whether the task is known to have been frozen until
// then.
func thaw(ctx context.Context, r Runtime, id string) bool {
	for wait := firstRetry; ; wait = min(2*wait, lastRetry) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		wasFrozen, err := r.Thaw(attempt, id)
		cancel()
		if err == nil {
			return wasFrozen
		}
		if !wake.Sleep(ctx, wait) {
			return false
		}
	}
}

// thawAll thaws tasks that nothing holds any more, and removes their record. It returns false if ctx ends first.
func thawAll(ctx context.Context, runtimes []Runtime, o order) bool {
	var work sync.WaitGroup
	for _, t := range o.Tasks {
		if r := runtimeOf(runtimes, t); r != nil {
			work.Go(func() { thaw(ctx, r, t.ID) })
		}
	}
	work.Wait()
	if ctx.Err() == nil {
		forget(o.Record)
	}
	return ctx.Err() == nil
}

func runtimeOf(all []Runtime, t Task) Runtime {
	if i := slices.IndexFunc(all, func(r Runtime) bool { return r.Name() == t.Runtime }); i >= 0 {
		return all[i]
	}
	return nil
}
