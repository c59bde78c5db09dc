package issuer

import (
	"context"
	"log/slog"
	"maps"
	"time"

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
	Followed func() state.NodeProgress
	Logger   *slog.Logger
}

// subject is a host name, or else an issuer; the zero value is the ticket keys. There is one step at a time for each.
type subject struct{ name, issuer string }

func subjectOf(step certs.Step) subject {
	if step.Name != "" {
		return subject{name: step.Name}
	}
	return subject{issuer: step.Issuer}
}

// maxIdle is how long the loop waits at most, in case a change was missed.
const maxIdle = time.Hour

// Run runs the loop until ctx ends, or returns early if a change can't be committed.
//
// certs.Next keeps returning a step until its outcome is committed, so the loop remembers which subjects are busy. Each
// step has its own goroutine. r.Post runs its function on the loop's goroutine, so the maps need no lock.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch(&api.Service{}, &api.Certificate{}, &api.Issuer{}, &api.RouteSettings{}, &api.Cluster{}, &api.TicketKeys{})
	r.Go(func() { l.followWindows(ctx) })
	running := map[subject]bool{}
	pausedUntil := map[subject]time.Time{} // after a step, as between two polls of an order
	for {
		now := time.Now()
		maps.DeleteFunc(pausedUntil, func(_ subject, until time.Time) bool { return !now.Before(until) })
		plan := certs.Next(l.Store.View(), l.Followed().Applied, now)
		for _, c := range plan.Changes {
			// A change is stale if its row has just been written, which wakes the loop to plan again.
			if err := l.propose(ctx, c); err != nil && !isStale(err) {
				return err
			}
		}
		next := span.Earlier(now.Add(maxIdle), plan.Wake)
		for _, step := range plan.Steps {
			s := subjectOf(step)
			if running[s] {
				continue
			}
			if until, isPaused := pausedUntil[s]; isPaused {
				next = span.Earlier(next, until)
				continue
			}
			running[s] = true
			r.Go(func() {
				pause := l.take(ctx, step)
				r.Post(func() {
					delete(running, s)
					pausedUntil[s] = time.Now().Add(pause)
				})
			})
		}
		if _, ok := r.Wait(ctx, loop.Wait{Until: next}); !ok {
			return nil
		}
	}
}
