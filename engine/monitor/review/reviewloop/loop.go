// Package reviewloop runs the review of releases on the leader: it queries the nodes and stores the results.
package reviewloop

import (
	"context"
	"log/slog"
	"maps"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/monitor/review"
	"orch/engine/state"
	"orch/internal/wake"
)

const (
	// passEvery is how often the loop looks for counts that are due.
	passEvery = 2500 * time.Millisecond
	// queriesPerPass limits the cost in a large cluster, where counts become rarer. A count queries each node.
	queriesPerPass = 500
	// countsPerPass does the same for a few nodes with many services.
	countsPerPass = 32
)

// Loop reviews releases. Only the leader may run it.
type Loop struct {
	Store    loop.Store
	Requests func(context.Context, *api.TrafficQuery) (counts []*api.TrafficCount, silent []string, err error)
	Logger   *slog.Logger

	mu       sync.Mutex
	reviewer review.Reviewer
	unstored map[markKey]*api.Regression // what Check has found
}

type markKey struct {
	service string // id
	release uint64
}

// Run runs the loop until ctx ends.
func (l *Loop) Run(ctx context.Context, r *loop.Run) error {
	l.mu.Lock()
	l.reviewer = review.Reviewer{} // other engines may have led meanwhile
	l.mu.Unlock()
	for r.Sleep(ctx, wake.Aligned(passEvery)) {
		l.storeChecked(ctx)
		l.reviewDue(ctx)
	}
	return nil
}

// Check judges a rollout's version now, and returns nil unless it is bad. The loop then marks the release, even if it
// has been rolled back by that time, unless a dependency turns out to be down. Any goroutine may call it.
// servesSince is as in review.Count.
func (l *Loop) Check(ctx context.Context, r *api.Rollout) (found *api.Regression, servesSince time.Time) {
	count := l.count(ctx, r)
	v := l.Store.View()
	l.mu.Lock()
	defer l.mu.Unlock()
	found, mayMark := l.reviewer.Find(v, r, count)
	if mayMark && v.Cluster().GetVersion() >= state.KeepsRegressions {
		if l.unstored == nil {
			l.unstored = map[markKey]*api.Regression{}
		}
		l.unstored[markKey{r.ServiceId, r.Release}] = found
	}
	return found, count.ServesSince()
}

func (l *Loop) storeChecked(ctx context.Context) {
	l.mu.Lock()
	unstored := maps.Clone(l.unstored)
	l.mu.Unlock()
	for key, mark := range unstored {
		v := l.Store.View()
		svc := v.Service(key.service)
		change := &api.PutReview{ServiceId: key.service, Release: key.release, Mark: mark, Failing: svc.GetFailing()}
		isMarked := state.RegressionOf(v.Release(svc.GetStack(), key.release), mark.Service) != nil
		if isMarked || l.propose(ctx, change) {
			l.mu.Lock()
			delete(l.unstored, key)
			l.mu.Unlock()
		}
	}
}

func (l *Loop) reviewDue(ctx context.Context) {
	v := l.Store.View()
	l.mu.Lock()
	due, changes := l.reviewer.Due(v, time.Now())
	l.mu.Unlock()
	for _, change := range changes {
		l.propose(ctx, change)
	}
	if len(due) == 0 {
		return
	}
	affordable := max(1, queriesPerPass/max(1, len(v.Nodes())))
	counts := make([]review.Count, min(len(due), affordable, countsPerPass))
	var work sync.WaitGroup
	for i := range counts {
		work.Go(func() { counts[i] = l.count(ctx, due[i]) })
	}
	work.Wait()
	for i, count := range counts {
		if change := l.decide(due[i].Id, count); change != nil {
			l.propose(ctx, change)
		}
	}
}

// decide reads the state again, as the rollout may have turned back during the count.
func (l *Loop) decide(rolloutID string, count review.Count) *api.PutReview {
	v := l.Store.View()
	r := v.Rollout(rolloutID)
	if r == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.reviewer.Decide(v, r, count)
}

func (l *Loop) count(ctx context.Context, r *api.Rollout) review.Count {
	ask := func(query *api.TrafficQuery) ([]*api.TrafficCount, []string) {
		counts, silent, _ := l.Requests(ctx, query) // an error only says that all nodes are silent
		return counts, silent
	}
	return review.CountRequests(l.Store.View(), r, time.Now(), ask)
}

func (l *Loop) propose(ctx context.Context, m *api.PutReview) (isStored bool) {
	_, err := l.Store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: &api.Command_PutReview{PutReview: m}})
	if err != nil && ctx.Err() == nil {
		l.Logger.Warn("cannot store the review of a release; retrying", "service", m.ServiceId, "error", err)
	}
	return err == nil
}
