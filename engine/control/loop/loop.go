// Package loop drives the loops that run on the leader. The driver does what they all need: it waits until the state
// has all that earlier leaders committed, collects changes, waits for background work, and restarts a loop that fails.
//
// A loop that only turns the state into commands is a pure function and Steps. One that has contact with the world is
// a function that calls Run.Wait between its passes.
package loop

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/wake"
)

// Store is the replicated state, as far as loops need it.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	// Take returns the changes since its last call. missed is set if they are incomplete.
	Take() (changes []state.Change, missed bool)
	Stop()
}

// Loop is one of the leader's loops.
type Loop struct {
	Name string // for the log: "the control loop"
	// Run runs the loop until ctx ends. If it returns earlier, it is called again after a pause, so it must start from
	// what the state says.
	Run func(ctx context.Context, r *Run) error
	// Early starts the loop without waiting for the barrier, so it may see an outdated state at first.
	Early bool
}

// Driver runs loops on the leader.
type Driver struct {
	Store Store
	// Barrier returns once all entries that were committed before are applied.
	Barrier func(context.Context) error
	Watch   func() Watcher
	Logger  *slog.Logger
}

// restartAfter is the pause before a loop that has failed is restarted. It doesn't grow: the usual cause is a log that
// takes no entries, and the cluster must not stay without its loops once it does again.
const restartAfter = 500 * time.Millisecond

// Run runs loops until ctx ends, and returns when they and their background work have ended.
func (d Driver) Run(ctx context.Context, loops ...Loop) {
	var all sync.WaitGroup
	defer all.Wait()
	for _, l := range loops {
		all.Go(func() {
			for ctx.Err() == nil {
				if err := d.once(ctx, l); err != nil && ctx.Err() == nil {
					d.Logger.Warn(l.Name+" stopped; restarting it", "error", err)
				}
				wake.Sleep(ctx, restartAfter)
			}
		})
	}
}

// once runs a loop until it returns. Each run has its own barrier, as the last proposal of a run that has failed may
// still be committed.
func (d Driver) once(ctx context.Context, l Loop) error {
	if !l.Early {
		if err := d.Barrier(ctx); err != nil {
			return err
		}
	}
	r := &Run{driver: d, name: l.Name}
	// Deferred calls run in reverse: the context is canceled first, so that the background work which end awaits
	// returns.
	defer r.end()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return l.Run(ctx, r)
}
