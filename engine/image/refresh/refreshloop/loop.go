// Package refreshloop is the leader's loop that carries out what package refresh decides: it requests the backups, and
// drafts and commits the releases.
package refreshloop

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/loop"
	"orch/engine/image/refresh"
	"orch/engine/state"
)

const (
	// rest is the least time between two passes, each of which reads the services of all stacks.
	rest = time.Second
	// draftTimeout limits a draft, which asks nodes about the new images.
	draftTimeout = 5 * time.Minute
	// maxSleep limits a wait. Timers don't count the time in which a host is suspended, nor notice a clock that is set
	// forward, so a long one could miss its window.
	maxSleep = 10 * time.Minute
)

// Loop refreshes stacks. Refusals may be called concurrently with Run.
type Loop struct {
	Store loop.Store
	// Draft is draft.Builder.Refresh.
	Draft func(ctx context.Context, stack string, o draft.RefreshOptions) (*draft.Draft, error)
	// IsClockTrusted reports whether the time can be relied on. The loop has to be restarted once it can again.
	IsClockTrusted func(now time.Time) bool
	Logger         *slog.Logger

	mu      sync.Mutex
	refused refresh.Refusals // replaced, and never changed
}

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	r.Watch(refresh.WatchedRows...)
	for {
		step, wake := l.next()
		if step != nil {
			if err := l.take(ctx, step); err != nil {
				return err
			}
			wake = time.Now() // another step may follow
		}
		if time.Until(wake) > maxSleep {
			wake = time.Now().Add(maxSleep)
		}
		if _, ok := r.Wait(ctx, loop.Wait{Until: wake, Rest: rest}); !ok {
			return nil
		}
	}
}

func (l *Loop) next() (*refresh.Step, time.Time) {
	now := time.Now()
	if !l.IsClockTrusted(now) {
		return nil, time.Time{} // a wrong clock would open windows, and make images look old enough
	}
	return refresh.Next(l.Store.View(), now, l.Refusals())
}

// take takes a step, or remembers that it was refused. It only fails if the log takes no entries.
func (l *Loop) take(ctx context.Context, step *refresh.Step) error {
	command := step.Backups
	if command == nil {
		var err error
		command, err = l.draftRelease(ctx, step)
		// The draft has taken time, in which the window may have closed, or an operator may have changed the stack.
		if ctx.Err() != nil || !l.isStillDue(step) {
			return nil
		}
		if err != nil {
			l.refuse(step, err)
			return nil
		}
	}
	command.Time = timestamppb.Now()
	_, err := l.Store.Propose(ctx, command)
	refusal, isRefusal := errors.AsType[*state.Refusal](err)
	if !isRefusal {
		return err
	}
	if refusal.Kind != state.Stale { // a stale command has only lost a race
		l.refuse(step, err)
	}
	return nil
}

// draftRelease returns the command that commits the release of a step, with its entry for the audit log.
func (l *Loop) draftRelease(ctx context.Context, step *refresh.Step) (*api.Command, error) {
	ctx, cancel := context.WithTimeout(ctx, draftTimeout)
	defer cancel()
	d, err := l.Draft(ctx, step.Stack, draft.RefreshOptions{Images: step.Images, Record: step.Record})
	if err != nil {
		return nil, err
	}
	if len(d.Changes) == 0 {
		return nil, errors.New("the release would change nothing")
	}
	d.KeepStopped = true // an operator may stop the stack just before the commit
	command := d.Command(refresh.By)
	command.Audit = draft.AuditEntry(command.GetPutRelease())
	command.Audit.By = refresh.By
	return command, nil
}

// isStillDue reports whether the release of a step is what the loop would make now.
func (l *Loop) isStillDue(step *refresh.Step) bool {
	now, _ := l.next()
	if now == nil || now.Backups != nil {
		return false
	}
	return now.Stack == step.Stack && now.Base == step.Base && slices.Equal(now.Images, step.Images)
}

func (l *Loop) refuse(step *refresh.Step, reason error) {
	l.Logger.Warn("cannot refresh a stack", "stack", step.Stack, "error", reason)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.refused = l.refused.With(l.Store.View(), step, reason, time.Now())
}

// Refusals returns the refreshes that this leader couldn't make into a release.
func (l *Loop) Refusals() refresh.Refusals {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.refused
}
