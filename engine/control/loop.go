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
	Followed() state.NodeProgress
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

// After a pass that had nothing to do, changes are collected for restFactor times as long as it took, so that a large
// cluster is handled in a few large passes.
const (
	restFactor = 3
	maxRest    = 3 * time.Second
)

// refusedRest keeps the loop from spinning if a change is refused again and again.
const refusedRest = 20 * time.Millisecond

// Run leads until ctx ends. It returns early only if this engine can't write to the log any more,
// and has to give up leadership.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch() // all kinds of rows
	if l.Ready != nil {
		l.Ready()
	}
	calls := newBackgroundCalls(ctx, r, l.Strategy, l.Asker)
	dirty := NewDirty(l.Store.View().Services())
	for {
		wait, err := l.runPass(ctx, dirty, calls.world())
		if err != nil {
			return err
		}
		news, ok := r.Wait(ctx, wait)
		if !ok {
			return nil
		}
		v := l.Store.View()
		for _, id := range calls.takeAnswered() {
			dirty.due[id] = true
		}
		// If no service was due at the end of the wait, it was idleTimeout that ended it.
		hasIdled := news.Expired && !wait.Until.Equal(dirty.Next())
		if news.Missed || hasIdled {
			dirty.markAll(v)
		}
		dirty.Changed(v, news.Changes)
	}
}

// runPass plans for the services that are due, and proposes the result. It returns how to wait for the next pass.
func (l *Loop) runPass(ctx context.Context, dirty *Dirty, world rollout.World) (loop.Wait, error) {
	now := time.Now()
	dirty.noteProgress(l.Follower.Followed())
	due := dirty.Take(now)
	pass := Plan(l.Store.View(), due, World{world, dirty.followed, dirty.focus}, now)
	if l.Planned != nil {
		l.Planned(len(due), time.Since(now))
	}
	dirty.Note(pass)
	if len(pass.Changes) == 0 {
		return l.idleWait(dirty, time.Since(now)), nil
	}
	refused, err := l.propose(ctx, pass.Changes, now)
	if err != nil {
		return loop.Wait{}, err
	}
	if refused {
		dirty.retry(due)
		return loop.Wait{Until: now, Rest: refusedRest}, nil
	}
	return loop.Wait{Until: now}, nil // the loop's own changes are handled at once
}

// idleWait returns how to wait after a pass that had nothing to do. The wait lasts at least for Rest, and ends with a
// change, at Until, or with a value on Or.
func (l *Loop) idleWait(dirty *Dirty, took time.Duration) loop.Wait {
	wait := loop.Wait{Until: dirty.sleepUntil(l.Store.View(), time.Now())}
	if rest := min(restFactor*took, maxRest); rest > time.Millisecond {
		wait.Rest = rest
	}
	// The nodes' progress isn't in the state. It only wakes the loop while a service is waiting for it.
	if len(dirty.awaitNodes) > 0 {
		wait.Or = l.Follower.News()
	}
	return wait
}

// propose commits the entries of a pass up to the first one that is refused, as later ones may depend on it.
func (l *Loop) propose(ctx context.Context, entries []*api.Changes, now time.Time) (refused bool, err error) {
	for _, changes := range entries {
		_, err := l.Store.Propose(ctx, &api.Command{
			Time: timestamppb.New(now),
			Kind: &api.Command_Changes{Changes: changes},
		})
		if refusal, ok := errors.AsType[*state.Refusal](err); ok {
			// A stale entry is no fault: a report or an operator has changed a volume since the pass began.
			if refusal.Kind != state.Stale {
				l.Logger.Error("a change of the control loop was refused", "error", err)
			}
			return true, nil
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}
