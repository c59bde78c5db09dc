package issuer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/control/loop"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/span"
)

// Loop gets certificates while it runs. Only the leader may run it.
type Loop struct {
	Store loop.Store
	CAs   CAs
	DNS   DNS
	Key   seal.Key
	// Followed returns how far the nodes have applied the endpoint table, and with it the answers to challenges.
	Followed func() state.Followed
	Logger   *slog.Logger
}

// subject is a host name, or else an issuer. There is one step at a time for each.
type subject struct{ name, issuer string }

func subjectOf(step certs.Step) subject {
	if step.Name != "" {
		return subject{name: step.Name}
	}
	return subject{issuer: step.Issuer}
}

// idle is how long the loop waits at most, in case a change was missed.
const idle = time.Hour

// Run runs the loop until ctx ends, or returns early if a change can't be committed.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch(&api.Service{}, &api.Certificate{}, &api.Issuer{}, &api.RouteSettings{}, &api.Cluster{}, &api.TicketKeys{})
	r.Go(func() { l.followWindows(ctx) })
	busy := map[subject]time.Time{} // zero: a step is being taken; otherwise the next one may be then
	for {
		now := time.Now()
		maps.DeleteFunc(busy, func(_ subject, at time.Time) bool { return !at.IsZero() && !now.Before(at) })
		plan := certs.Next(l.Store.View(), l.Followed().Applied, now)
		for _, c := range plan.Changes {
			if err := l.propose(ctx, c); err != nil && !stale(err) {
				return err
			}
		}
		next := span.Earlier(now.Add(idle), plan.Wake)
		for _, step := range plan.Steps {
			s := subjectOf(step)
			if at, is := busy[s]; !is {
				busy[s] = time.Time{}
				r.Go(func() {
					pause := l.take(ctx, step)
					r.Post(func() { busy[s] = time.Now().Add(pause) })
				})
			} else if !at.IsZero() && at.Before(next) {
				next = at
			}
		}
		if _, ok := r.Wait(ctx, loop.Wait{Until: next}); !ok {
			return nil
		}
	}
}

func (l *Loop) propose(ctx context.Context, c *api.Certify) error {
	_, err := l.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_Certify{Certify: c}})
	return err
}

// stale reports whether a change was refused because its row has changed.
func stale(err error) bool {
	var r *state.Refusal
	return errors.As(err, &r) && r.Kind == state.Stale
}
