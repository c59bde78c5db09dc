package control

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/rollout"
	"orch/engine/state"
	"orch/engine/wake"
)

// Store is the replicated state, as far as the loop needs it.
type Store interface {
	Propose(context.Context, *api.Command) (state.Result, error)
	View() state.View
	Barrier(context.Context) error
}

// Watcher reports changes of the state.
type Watcher interface {
	Wake() <-chan struct{}
	Take() (changes []state.Change, all bool)
	Stop()
}

// Follower knows how far the nodes have applied the endpoint table.
type Follower interface {
	Followed() state.Followed
	// News has a value when Followed has changed.
	News() <-chan struct{}
}

// Loop is the control loop of the leader.
type Loop struct {
	Store    Store
	Watch    func() Watcher
	Strategy rollout.Strategy
	Asker    Asker // nil: there are no probes
	Follower Follower
	Logger   *slog.Logger
	// Ready is called once the loop has seen everything that was committed before it began to lead.
	Ready func()
	// Planned, if set, is called after each pass with the number of its services.
	Planned func(services int, took time.Duration)
}

// After a pass that had nothing to do, changes are collected for rest times as long as it took, so that a large cluster
// is handled in a few large passes.
const (
	rest        = 3
	longestRest = 3 * time.Second
)

// Run leads until ctx ends. It returns early only if this engine can't write to the log any more,
// and has to give up leadership.
func (l *Loop) Run(ctx context.Context) error {
	if err := l.Store.Barrier(ctx); err != nil {
		return err
	}
	w := l.Watch()
	defer w.Stop()
	if l.Ready != nil {
		l.Ready()
	}
	ctx, stop := context.WithCancel(ctx)
	asked := newAsked(ctx, l.Strategy, l.Asker)
	defer asked.under.Wait()
	defer stop()
	d := newDirty(l.Store.View())
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		now := time.Now()
		d.follow(l.Follower.Followed())
		due := d.take(now)
		pass := Plan(l.Store.View(), due, World{asked.world(), d.followed, d.focus}, now)
		if l.Planned != nil {
			l.Planned(len(due), time.Since(now))
		}
		d.note(pass)
		for _, changes := range pass.Changes {
			_, err := l.Store.Propose(ctx, &api.Command{
				Time: timestamppb.New(now),
				Kind: &api.Command_Changes{Changes: changes},
			})
			var refusal *state.Refusal
			switch {
			case errors.As(err, &refusal):
				l.Logger.Error("a change of the control loop was refused", "error", err)
			case err != nil:
				return err
			}
		}
		// The loop's own changes are handled at once.
		ended := time.Now()
		pause := min(rest*ended.Sub(now), longestRest)
		if len(pass.Changes) == 0 {
			timer.Reset(d.sleep(l.Store.View(), time.Now()))
			var followed <-chan struct{}
			if len(d.follows) > 0 {
				followed = l.Follower.News()
			}
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-timer.C:
				if len(d.wake) == 0 {
					d.everything(l.Store.View())
				}
			case <-asked.news.C():
			case <-followed:
			case <-w.Wake():
			}
			if pause > time.Millisecond && !wake.Sleep(ctx, time.Until(ended.Add(pause))) {
				return ctx.Err()
			}
		}
		changes, all := w.Take()
		v := l.Store.View()
		for _, id := range asked.take() {
			d.services[id] = true
		}
		if all {
			d.everything(v)
		}
		d.changed(v, changes)
	}
}
