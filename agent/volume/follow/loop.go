// Package follow has the loop with which a node follows its orders, for packages transfer and backup.
//
// The loop is level-triggered. It does each step that the orders ask for once, cancels the work that they no longer
// allow, and then has its owner remove the files that are left.
package follow

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"orch/internal/wake"
)

// Config says what orders of the type O mean. S is what the owner of the loop keeps about a step.
type Config[O, S any] struct {
	// Orders returns the newest orders, or nil, and a channel that is ready when there are newer ones.
	Orders func() (*O, <-chan struct{})
	// Steps returns the steps that orders ask for, by id. The loop ignores those that it has already started.
	Steps func(*O) map[string]*Work[O, S]
	// Do does a step in its own goroutine. The context may have ended already.
	Do func(context.Context, S)
	// Tidy runs after new orders and after work has ended, but never before the first orders. If it returns false, it
	// runs again after tidyInterval.
	Tidy func(context.Context) (complete bool)
}

const tidyInterval = 10 * time.Second

// Work is a step, or a request that the node serves. It only lasts while the orders allow it.
type Work[O, S any] struct {
	Step S
	// Allowed returns why orders withdraw the work, or nil. It must not call the loop.
	Allowed func(*O) error
	// Group is the same for work that may touch the same files. A step waits until the withdrawn work of its group has
	// returned, or both would write at once.
	Group string

	// The loop sets these when the work begins.
	Cancel context.CancelCauseFunc
	Done   chan struct{}
}

// State is what a loop is doing at one moment.
type State[O, S any] struct {
	Orders *O                     // nil: none have arrived
	Steps  map[string]*Work[O, S] // that the orders ask for, including those that are done
	Active map[*Work[O, S]]bool   // all work that hasn't returned yet; false: it was withdrawn
}

// Withdrawn returns the work of a group that the orders no longer allow, but that hasn't returned yet.
func (s State[O, S]) Withdrawn(group string) (all []*Work[O, S]) {
	for w, allowed := range s.Active {
		if !allowed && w.Group == group {
			all = append(all, w)
		}
	}
	return all
}

// Loop follows orders. Its methods are safe for concurrent use.
type Loop[O, S any] struct {
	cfg    Config[O, S]
	untidy wake.Signal
	work   sync.WaitGroup

	mu      sync.Mutex
	state   State[O, S]
	changed chan struct{} // closed and replaced when orders arrive or work ends
	stopped bool          // Run has returned, or is about to
}

// New returns a loop, which Run starts.
func New[O, S any](cfg Config[O, S]) *Loop[O, S] {
	state := State[O, S]{Steps: map[string]*Work[O, S]{}, Active: map[*Work[O, S]]bool{}}
	return &Loop[O, S]{cfg: cfg, state: state, changed: make(chan struct{})}
}

var errStopped = errors.New("the node's agent is stopping")

// Run follows the orders until ctx ends. It then cancels all work, and waits for it.
func (l *Loop[O, S]) Run(ctx context.Context) {
	defer l.work.Wait()
	l.work.Go(func() { l.tidy(ctx) })
	for ctx.Err() == nil {
		orders, replaced := l.cfg.Orders()
		if orders != nil {
			l.follow(orders)
		}
		select {
		case <-ctx.Done():
		case <-replaced:
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopped = true
	for w := range l.state.Active {
		w.Cancel(errStopped)
	}
}

// follow withdraws the work that the orders don't allow, and starts the steps that are new.
func (l *Loop[O, S]) follow(orders *O) {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.notify()
	s := &l.state
	s.Orders = orders
	for w := range s.Active {
		if err := w.Allowed(orders); err != nil {
			w.Cancel(err)
			s.Active[w] = false
		}
	}
	maps.DeleteFunc(s.Steps, func(_ string, w *Work[O, S]) bool { return w.Allowed(orders) != nil })
	for id, w := range l.cfg.Steps(orders) {
		if s.Steps[id] != nil {
			continue
		}
		s.Steps[id] = w
		ctx := l.begin(context.Background(), w) // Run cancels it, with a cause.
		earlier := s.Withdrawn(w.Group)
		go func() {
			defer l.End(w)
			for _, other := range earlier {
				<-other.Done
			}
			l.cfg.Do(ctx, w.Step)
		}()
	}
}

// Begin registers work that the caller does itself, unless the orders don't allow it. The returned context ends when
// they withdraw it. The caller must call End.
func (l *Loop[O, S]) Begin(ctx context.Context, w *Work[O, S]) (context.Context, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.stopped {
		return nil, errStopped
	}
	if err := w.Allowed(l.state.Orders); err != nil {
		return nil, err
	}
	return l.begin(ctx, w), nil
}

func (l *Loop[O, S]) begin(ctx context.Context, w *Work[O, S]) context.Context {
	ctx, w.Cancel = context.WithCancelCause(ctx)
	w.Done = make(chan struct{})
	l.state.Active[w] = true
	l.work.Add(1)
	return ctx
}

// End records that work has returned.
func (l *Loop[O, S]) End(w *Work[O, S]) {
	defer l.work.Done()
	w.Cancel(nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.state.Active, w)
	close(w.Done)
	l.notify()
}

func (l *Loop[O, S]) notify() {
	close(l.changed)
	l.changed = make(chan struct{})
	l.untidy.Set()
}

// State returns a copy of the state.
func (l *Loop[O, S]) State() State[O, S] {
	l.mu.Lock()
	defer l.mu.Unlock()
	return State[O, S]{l.state.Orders, maps.Clone(l.state.Steps), maps.Clone(l.state.Active)}
}

// Await calls ready now, after new orders and after work has ended, until it returns true. Await returns false if ctx
// ends first. ready must not call the loop or keep the state.
func (l *Loop[O, S]) Await(ctx context.Context, ready func(State[O, S]) bool) bool {
	for {
		l.mu.Lock()
		ok, changed := ready(l.state), l.changed
		l.mu.Unlock()
		if ok {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

func (l *Loop[O, S]) tidy(ctx context.Context) {
	var again <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.untidy.C():
		case <-again:
		}
		again = nil
		if l.State().Orders != nil && !l.cfg.Tidy(ctx) {
			again = time.After(tidyInterval)
		}
	}
}
