package loop

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// Next is a pure decision. It returns the commands that are due in a state, and the time at which others become due
// even if nothing changes, or the zero time. Once its commands are applied, it must not return them again.
type Next func(v state.View, now time.Time) (commands []*api.Command, wake time.Time)

// The pause after a pass with a refused command doubles from firstBackoff to maxBackoff. Refused commands are entries
// of the log, too, so a decision that is wrong must not repeat itself at full speed.
const firstBackoff, maxBackoff = 50 * time.Millisecond, 30 * time.Second

// Steps returns a loop that proposes the commands of next. It calls next at its start, after commands, at the time
// that next has returned, and when rows of the given types change (see Run.Watch); an idle cluster never wakes it.
func Steps(name string, next Next, rows ...proto.Message) Loop {
	return Loop{Name: name, Run: func(ctx context.Context, r *Run) error {
		r.Watch(rows...)
		return r.Steps(ctx, next, func(News) {})
	}}
}

// Steps is the body of such a loop, for a decision that remembers where to look: note gets the news before each call
// of next but the first. The caller has called Watch.
func (r *Run) Steps(ctx context.Context, next Next, note func(News)) error {
	var backoff time.Duration
	for {
		now := time.Now()
		commands, until := next(r.driver.Store.View(), now)
		refused, err := r.propose(ctx, commands, now)
		if err != nil {
			return err
		}
		if refused {
			backoff = min(max(2*backoff, firstBackoff), maxBackoff)
		} else {
			backoff = 0
		}
		if len(commands) > 0 {
			until = now // further commands may follow from these
		}
		news, ok := r.Wait(ctx, Wait{Until: until, Rest: backoff})
		if !ok {
			return nil
		}
		note(news)
	}
}

// propose proposes commands, and reports whether any was refused. That doesn't hold up the others.
func (r *Run) propose(ctx context.Context, commands []*api.Command, now time.Time) (refused bool, err error) {
	for _, c := range commands {
		c.Time = timestamppb.New(now)
		_, err := r.driver.Store.Propose(ctx, c)
		switch refusal, isRefusal := errors.AsType[*state.Refusal](err); {
		case isRefusal:
			refused = true
			if refusal.Kind != state.Stale { // a stale command has only lost a race
				r.driver.Logger.Error("a change of "+r.name+" was refused", "error", err)
			}
		case err != nil:
			return false, err
		}
	}
	return refused, nil
}
