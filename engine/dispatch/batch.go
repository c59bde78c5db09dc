package dispatch

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/wake"
)

// batch collects task statuses while the previous log entry is being committed. So a busy cluster
// writes few large entries, and an idle one has no added latency.
type batch struct {
	mu         sync.Mutex
	hasWork    wake.Signal
	pending    []*api.ReportStatus       // for the next commit, oldest first
	committing []*api.ReportStatus       // of the newest attempt, until that has succeeded
	facts      map[string]*api.NodeFacts // what agents have last reported about their hosts, by node id
	waiters    []chan error              // each gets the result of the next attempt to commit
	termEnded  chan struct{}             // made by beginTerm, and closed when run ends
}

// enqueue adds a report to the next commit, and doesn't wait for that.
func (b *batch) enqueue(r *api.ReportStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(r.Statuses) > 0 {
		b.pending = append(b.pending, r)
		b.hasWork.Set()
	}
}

// hasUncommitted reports whether statuses of a node have yet to be committed.
func (b *batch) hasUncommitted(node string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	from := func(r *api.ReportStatus) bool { return r.NodeId == node }
	return slices.ContainsFunc(b.pending, from) || slices.ContainsFunc(b.committing, from)
}

// enqueueFacts adds a node's facts to the next commit, in place of any that are still waiting.
func (b *batch) enqueueFacts(node string, f *api.NodeFacts) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.facts == nil {
		b.facts = map[string]*api.NodeFacts{}
	}
	b.facts[node] = f
	b.hasWork.Set()
}

var errTermEnded = errors.New("this engine does not lead any more")

// enqueueAndWait adds a report to the next commit, and returns the result of that attempt.
func (b *batch) enqueueAndWait(ctx context.Context, r *api.ReportStatus) error {
	if len(r.Statuses) == 0 {
		return nil
	}
	done := make(chan error, 1)
	b.mu.Lock()
	b.pending = append(b.pending, r)
	b.waiters = append(b.waiters, done)
	b.hasWork.Set()
	termEnded := b.termEnded
	b.mu.Unlock()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-termEnded: // run may have ended before this call, and then nothing writes to done
		return errTermEnded
	case err := <-done:
		return err
	}
}

// retryPause is the pause before reports that could not be committed are retried.
const retryPause = 250 * time.Millisecond

// beginTerm prepares the batch for the sessions of a new term. The sessions of an earlier term were closed after its
// last commit. What they have enqueued since then would overwrite what their agents have told other leaders.
func (b *batch) beginTerm() {
	b.discardAll(errTermEnded)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.termEnded = make(chan struct{})
}

// run commits what is enqueued until ctx ends, which ends the term.
func (b *batch) run(ctx context.Context, store loop.Store) {
	defer close(b.termEnded)
	for {
		select {
		case <-ctx.Done():
			b.discardAll(ctx.Err())
			return
		case <-b.hasWork.C():
			b.commitPending(ctx, store)
		}
	}
}

// commitPending makes one attempt to commit all that is enqueued, and passes the result to those who wait for it.
func (b *batch) commitPending(ctx context.Context, store loop.Store) {
	reports, facts, waiters := b.take()
	err := commit(ctx, store, withoutKnownStatuses(store.View(), reports))
	// After a failure, the reports still have to count as uncommitted until requeue has put them back.
	if err == nil {
		b.mu.Lock()
		b.committing = nil
		b.mu.Unlock()
	}
	commitFacts(ctx, store, facts)
	for _, w := range waiters {
		w <- err
	}
	if err != nil && ctx.Err() == nil {
		// Keep the reports: the engine may be losing leadership, or its disk may be full.
		// Some of them may be committed already. Repeating them in the same order leads to the same last status.
		b.requeue(reports)
		wake.Sleep(ctx, retryPause)
	}
}

// commitFacts proposes the facts of nodes, which don't depend on their statuses. It doesn't retry, because a node's
// next Hello repeats them.
func commitFacts(ctx context.Context, store loop.Store, facts map[string]*api.NodeFacts) {
	for node, f := range facts {
		f = completeFacts(store.View().Node(node), f)
		_, _ = store.Propose(ctx, &api.Command{
			Time: timestamppb.Now(),
			Kind: &api.Command_SetNode{SetNode: &api.SetNode{Id: node, Facts: f}},
		})
	}
}

// take empties the batch, and marks its reports as being committed.
func (b *batch) take() ([]*api.ReportStatus, map[string]*api.NodeFacts, []chan error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	facts, waiters := b.facts, b.waiters
	b.committing = b.pending
	b.pending = nil
	b.facts = nil
	b.waiters = nil
	return b.committing, facts, waiters
}

// entrySize is about the most statuses in one log entry. A larger one would hold up all other writes.
const entrySize = 4000

// commit proposes reports in their order, in entries of about entrySize statuses. It never splits a report.
func commit(ctx context.Context, store loop.Store, reports []*api.ReportStatus) error {
	for len(reports) > 0 {
		n := 0
		for size := 0; n < len(reports) && size < entrySize; n++ {
			size += len(reports[n].Statuses)
		}
		kind := &api.Command_Reports{Reports: &api.Reports{Reports: reports[:n]}}
		if _, err := store.Propose(ctx, &api.Command{Time: timestamppb.Now(), Kind: kind}); err != nil {
			return err
		}
		reports = reports[n:]
	}
	return nil
}

// withoutKnownStatuses drops the statuses that would change nothing, such as nearly all that older agents send to a new
// leader. Once a node has reported a change, all of its later statuses stay. Say the state has web.1 as ready, and the
// batch has "not ready" and then "ready": the second status equals the state, but is needed to undo the first.
func withoutKnownStatuses(v state.View, reports []*api.ReportStatus) (all []*api.ReportStatus) {
	isChange := func(status *api.TaskStatus) bool {
		t := v.Task(status.TaskId)
		return state.Live(t) && !proto.Equal(t.Status, status)
	}
	hasChange := map[string]bool{} // by node
	for _, r := range reports {
		statuses := r.Statuses
		if !hasChange[r.NodeId] {
			first := slices.IndexFunc(statuses, isChange)
			if first < 0 {
				continue
			}
			hasChange[r.NodeId] = true
			statuses = statuses[first:]
		}
		if len(statuses) > 0 {
			all = append(all, &api.ReportStatus{NodeId: r.NodeId, Statuses: statuses})
		}
	}
	return all
}

// requeue puts reports back in front of newer ones.
func (b *batch) requeue(reports []*api.ReportStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending = append(reports, b.pending...)
	b.hasWork.Set()
}

// discardAll drops all reports and facts when this engine stops leading. The agents' next sessions make up for them.
func (b *batch) discardAll(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, w := range b.waiters {
		w <- err
	}
	b.pending, b.committing = nil, nil
	b.facts = nil
	b.waiters = nil
}

// flush waits for the next attempt to commit all reports that were enqueued, and returns its error.
// It doesn't watch b.termEnded: ctx belongs to a session, and all sessions are closed when the engine stops leading.
func (b *batch) flush(ctx context.Context) error {
	done := make(chan error, 1)
	b.mu.Lock()
	b.waiters = append(b.waiters, done)
	b.hasWork.Set()
	b.mu.Unlock()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case err := <-done:
		return err
	}
}
