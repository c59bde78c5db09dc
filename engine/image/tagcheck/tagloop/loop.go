// Package tagloop runs the checks of package tagcheck on the leader, with its clock and the cluster's nodes.
package tagloop

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/image/tagcheck"
	"orch/engine/security/seal"
	"orch/engine/state"
	"orch/internal/span"
)

// observeEvery is how often the loop reads all stacks at most, however busy the cluster is.
const observeEvery = 2 * time.Second

// Loop checks tags. Standings may be called from any goroutine, also while the loop doesn't run.
type Loop struct {
	Store  loop.Store
	Ask    func(ctx context.Context, node string, query *api.Ask) (*api.Answer, error)
	Key    seal.Key // opens the logins of registries
	Logger *slog.Logger

	mu       sync.Mutex
	schedule tagcheck.Schedule
}

// Standings says whether the images of a stack are up to date. It asks nobody.
func (l *Loop) Standings(v state.View, stack string) []*api.ImageStanding {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.schedule.Standings(v, stack)
}

// Run runs the loop on the leader until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	defer l.forget()
	r.Watch(&api.Cluster{}, &api.Stack{}, &api.Release{}, &api.Service{}, &api.RegistryLogin{}, &api.Allowance{})
	var observedAt time.Time
	hasChanges := true
	for {
		if hasChanges && time.Since(observedAt) >= observeEvery {
			observedAt = time.Now()
			hasChanges = false
			l.propose(ctx, l.observe())
		}
		checks, wake := l.start()
		for _, c := range checks {
			r.Go(func() {
				result := c.Run(func(q tagcheck.Query) (*api.TagAnswer, error) { return l.askNodes(ctx, q) })
				r.Post(func() { l.propose(ctx, l.finish(result)) })
			})
		}
		if hasChanges {
			wake = span.Earlier(wake, observedAt.Add(observeEvery))
		}
		news, ok := r.Wait(ctx, loop.Wait{Until: wake})
		if !ok {
			return nil
		}
		hasChanges = hasChanges || news.Missed || len(news.Changes) > 0
	}
}

// propose commits a command, which may be nil. A failure doesn't end the loop: it would forget what it has checked, and
// ask the registries every minute for as long as the log takes no entries. The next check proposes the same again.
func (l *Loop) propose(ctx context.Context, command *api.Command) {
	if command == nil {
		return
	}
	if _, err := l.Store.Propose(ctx, command); err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot record the check of a tag", "error", err)
	}
}

func (l *Loop) observe() *api.Command {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.schedule.Observe(l.Store.View(), time.Now())
}

func (l *Loop) start() (checks []tagcheck.Check, wake time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.schedule.Start(l.Store.View(), time.Now())
}

func (l *Loop) finish(r tagcheck.Result) *api.Command {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.schedule.Finish(l.Store.View(), r, time.Now())
}

// forget drops the memory of the checks, which another leader may overtake.
func (l *Loop) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.schedule = tagcheck.Schedule{}
}
