package control

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/control/rollout"
	"orch/engine/state"
)

// Follower knows how far the nodes have applied the endpoint table.
type Follower interface {
	Followed() state.Followed
	// News has a value when Followed has changed.
	News() <-chan struct{}
}

// Loop is the control loop of the leader.
type Loop struct {
	Store    loop.Store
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

// refusedRest keeps the loop from spinning if a change is refused again and again.
const refusedRest = 20 * time.Millisecond

// Run leads until ctx ends. It returns early only if this engine can't write to the log any more,
// and has to give up leadership.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch()
	if l.Ready != nil {
		l.Ready()
	}
	asked := newAsked(ctx, r, l.Strategy, l.Asker)
	d := NewDirty(l.Store.View().Services())
	for {
		now := time.Now()
		d.follow(l.Follower.Followed())
		due := d.Take(now)
		pass := Plan(l.Store.View(), due, World{asked.world(), d.followed, d.focus}, now)
		if l.Planned != nil {
			l.Planned(len(due), time.Since(now))
		}
		d.Note(pass)
		refused, err := l.propose(ctx, pass.Changes, now)
		if err != nil {
			return err
		}
		if refused {
			d.again(due)
		}
		wait := loop.Wait{Until: now} // the loop's own changes are handled at once
		if refused {
			wait.Rest = refusedRest
		}
		if len(pass.Changes) == 0 {
			if pause := min(rest*time.Since(now), longestRest); pause > time.Millisecond {
				wait.Rest = pause
			}
			wait.Until = d.next(l.Store.View(), time.Now())
			if len(d.follows) > 0 {
				wait.Or = l.Follower.News()
			}
		}
		news, ok := r.Wait(ctx, wait)
		if !ok {
			return nil
		}
		v := l.Store.View()
		for _, id := range asked.take() {
			d.services[id] = true
		}
		if news.Missed || news.Expired && len(d.wake) == 0 {
			d.everything(v)
		}
		d.Changed(v, news.Changes)
	}
}

// propose commits the entries of a pass up to the first one that is refused, as later ones may depend on it.
func (l *Loop) propose(ctx context.Context, entries []*api.Changes, now time.Time) (refused bool, err error) {
	for _, changes := range entries {
		_, err := l.Store.Propose(ctx, &api.Command{
			Time: timestamppb.New(now),
			Kind: &api.Command_Changes{Changes: changes},
		})
		switch refusal, isRefusal := errors.AsType[*state.Refusal](err); {
		case isRefusal:
			if refusal.Kind != state.Stale { // a report or an operator has changed a volume meanwhile
				l.Logger.Error("a change of the control loop was refused", "error", err)
			}
			return true, nil
		case err != nil:
			return false, err
		}
	}
	return false, nil
}
