// Package looptest runs the leader's loops in tests, against a state in memory. It works in testing/synctest.
package looptest

import (
	"context"
	"log/slog"
	"sync"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/wake"
)

// Store is a replicated state with a single engine, which applies commands at once. It is safe for concurrent use.
type Store struct {
	state *state.State

	mu       sync.Mutex
	watchers map[*watcher]bool
}

// New returns a store that starts with this state.
func New(s *state.State) *Store { return &Store{state: s, watchers: map[*watcher]bool{}} }

// View implements loop.Store.
func (s *Store) View() state.View { return s.state.View() }

// Propose implements loop.Store. A command without a time gets the current one.
func (s *Store) Propose(ctx context.Context, c *api.Command) (state.Result, error) {
	if ctx.Err() != nil {
		return state.Result{}, ctx.Err()
	}
	c.Version = state.CommandSet
	if c.Time == nil {
		c.Time = timestamppb.Now()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	index := s.View().Index() + 1
	r := s.state.Apply(index, c)
	for w := range s.watchers {
		if len(r.Deltas) > 0 {
			w.changes = append(w.changes, state.Change{Index: index, Time: c.Time.AsTime(), Deltas: r.Deltas})
			w.news.Set()
		}
	}
	return r, r.Err
}

// Driver returns a driver for this store, which logs nothing.
func (s *Store) Driver() loop.Driver {
	return loop.Driver{
		Store: s, Barrier: func(context.Context) error { return nil }, Watch: s.watch,
		Logger: slog.New(slog.DiscardHandler),
	}
}

// Lead runs a loop until ctx ends.
func (s *Store) Lead(ctx context.Context, run func(context.Context, *loop.Run) error) {
	s.Driver().Run(ctx, loop.Loop{Run: run})
}

// Overflow tells the watchers that they have missed changes.
func (s *Store) Overflow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watchers {
		w.changes, w.missed = nil, true
		w.news.Set()
	}
}

// Watchers returns the number of watchers that haven't been stopped.
func (s *Store) Watchers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.watchers)
}

// Pending returns the number of changes that wait in watchers.
func (s *Store) Pending() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watchers {
		n += len(w.changes)
	}
	return n
}

type watcher struct {
	of      *Store // its mutex guards changes and missed
	news    wake.Signal
	changes []state.Change
	missed  bool
}

func (s *Store) watch() loop.Watcher {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &watcher{of: s}
	s.watchers[w] = true
	return w
}

func (w *watcher) Wake() <-chan struct{} { return w.news.C() }

func (w *watcher) Take() (changes []state.Change, missed bool) {
	w.of.mu.Lock()
	defer w.of.mu.Unlock()
	changes, missed = w.changes, w.missed
	w.changes, w.missed = nil, false
	return changes, missed
}

func (w *watcher) Stop() {
	w.of.mu.Lock()
	defer w.of.mu.Unlock()
	delete(w.of.watchers, w)
}
