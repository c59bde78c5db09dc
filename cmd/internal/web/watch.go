package web

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"

	"orch/cmd/internal/clients"
	"orch/engine/api"
	"orch/internal/wake"
)

const (
	// refreshEvery is the longest time between two refreshes while somebody looks at a page.
	refreshEvery = time.Second
	// refreshAfter is the shortest time between them, when much happens. It is longer if the cluster takes long to
	// answer.
	refreshAfter = 100 * time.Millisecond
	// usageEvery is the time between two questions to all nodes about what they use.
	usageEvery = 2 * time.Second
	// historyEvery is the time between two questions about the last hour: the answers are large, and have a sample for
	// each quarter of a minute.
	historyEvery = 15 * time.Second
	// idleCheck is the time between two refreshes without viewers, which end the sessions of expired logins.
	idleCheck = time.Hour
	// responseTimeout is how long the cluster may take for a refresh.
	responseTimeout = 10 * time.Second
	// maxEvents is how many of the newest events a session keeps.
	maxEvents = 500
)

// watcher fetches the state of a cluster while somebody looks at it.
type watcher struct {
	client clients.Cluster
	denied func()      // is called once the cluster no longer accepts the client
	news   wake.Signal // something has happened
	looked wake.Signal // there is a viewer

	examiner examiner

	mu      sync.Mutex
	last    *clusterState // nil: none yet
	changed chan struct{} // closed with the next state
	viewers int
	events  []*api.Event
}

func newWatcher(client clients.Cluster, denied func()) *watcher {
	return &watcher{client: client, denied: denied, examiner: examiner{client: client}, changed: make(chan struct{})}
}

// run refreshes the state until ctx ends.
func (w *watcher) run(ctx context.Context) {
	var work sync.WaitGroup
	defer work.Wait()
	work.Go(func() { w.examiner.run(ctx, &w.news) })
	work.Go(func() {
		for {
			_ = guarded(func() error { w.follow(ctx); return nil }) // only the events are missing until it works again
			if !wake.Sleep(ctx, refreshEvery) {
				return
			}
		}
	})
	for {
		w.mu.Lock()
		idle := w.viewers == 0
		w.mu.Unlock()
		if idle {
			select {
			case <-ctx.Done():
				return
			case <-w.looked.C():
			case <-time.After(idleCheck):
			}
		}
		start := time.Now()
		w.refresh(ctx)
		// The pause is twice as long as the refresh, so a session keeps a slow cluster busy for a third of the time.
		if !wake.Sleep(ctx, max(refreshAfter, 2*time.Since(start))) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-w.news.C():
		case <-time.After(refreshEvery):
		}
	}
}

// follow keeps the newest events until the stream ends.
func (w *watcher) follow(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := w.client.Events(ctx, connect.NewRequest(&api.EventsRequest{Follow: true}))
	if err != nil {
		return
	}
	defer stream.Close()
	w.mu.Lock()
	w.events = nil // the stream starts with the recent ones
	w.mu.Unlock()
	for stream.Receive() {
		w.mu.Lock()
		w.events = append(w.events, stream.Msg())
		w.events = w.events[max(0, len(w.events)-maxEvents):]
		w.mu.Unlock()
		w.news.Set()
	}
}

// refresh fetches the state. If the cluster doesn't answer, the last one stays, with the reason.
func (w *watcher) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	last := w.newest()
	var next *clusterState
	err := guarded(func() (err error) {
		next, err = w.fetch(ctx, last)
		return err
	})
	if code := connect.CodeOf(err); code == connect.CodeUnauthenticated || code == connect.CodePermissionDenied {
		w.denied()
		return
	}
	if err != nil {
		last = cmp.Or(last, &clusterState{})
		next = new(*last)
		next.problem = clients.Explain(err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	next.events = slices.Clone(w.events)
	w.last = next
	close(w.changed)
	w.changed = make(chan struct{})
}

// fetch requests the state of the cluster. last is the previous state, or nil.
func (w *watcher) fetch(ctx context.Context, last *clusterState) (*clusterState, error) {
	s := &clusterState{at: time.Now()}
	hasUsage := s.carryOver(last)

	// These calls run concurrently with each other and with fetchOptional. Each writes its own fields of s.
	required := []func() error{
		func() (err error) {
			s.info, err = clients.Call(ctx, w.client.Info, &api.InfoRequest{})
			return err
		},
		func() error {
			r, err := clients.Call(ctx, w.client.ListServices, &api.ListServicesRequest{})
			s.stacks = r.GetStacks()
			if !hasUsage && err == nil {
				// This request needs the stacks. If it fails, only the CPU is missing until the next response.
				s.history, _ = clients.Call(ctx, w.client.GetUsage, s.nodeHistoryRequest())
			}
			return err
		},
		func() (err error) {
			s.nodes, err = clients.Call(ctx, w.client.ListNodes, &api.ListNodesRequest{})
			return err
		},
		func() (err error) {
			s.tasks, err = clients.Call(ctx, w.client.ListTasks, &api.ListTasksRequest{})
			return err
		},
	}
	var work sync.WaitGroup
	defer work.Wait() // in case fetchOptional panics
	errs := make([]error, len(required))
	for i, call := range required {
		work.Go(func() { errs[i] = guarded(call) })
	}
	if time.Since(s.usageAt) >= usageEvery {
		w.fetchOptional(ctx, s)
	}
	work.Wait()
	s.indexServices()
	return s, errors.Join(errs...)
}

// carryOver copies the networks and the usage from last, which may be nil, because not every refresh fetches them. It
// reports whether the usage was recent enough.
func (s *clusterState) carryOver(last *clusterState) (hasUsage bool) {
	if last == nil {
		return false
	}
	s.networks = last.networks
	if s.at.Sub(last.usageAt) > usageLife {
		return false // a rate since an old response would be the average of the time without viewers
	}
	s.usage, s.usageAt = last.usage, last.usageAt
	s.previousUsage = last.previousUsage
	s.history = last.history
	return true
}

// fetchOptional updates the networks and the usage. It ignores errors: the usage is unavailable without a leader, and
// the pages must still work then.
func (w *watcher) fetchOptional(ctx context.Context, s *clusterState) {
	if r, err := clients.Call(ctx, w.client.ListNetworks, &api.ListNetworksRequest{}); err == nil {
		s.networks = r.Networks
	}
	if usage, err := clients.Call(ctx, w.client.GetUsage, &api.GetUsageRequest{}); err == nil {
		s.previousUsage = s.usage
		s.usage, s.usageAt = usage, time.Now()
	}
}

// addViewer counts a viewer until the returned function is called.
func (w *watcher) addViewer() (stop func()) {
	w.mu.Lock()
	w.viewers++
	w.mu.Unlock()
	w.looked.Set()
	return func() {
		w.mu.Lock()
		w.viewers--
		w.mu.Unlock()
	}
}

// newest returns the newest state, or nil if there is none yet.
func (w *watcher) newest() *clusterState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// next returns the newest state once that isn't last, or nil if ctx ends before.
func (w *watcher) next(ctx context.Context, last *clusterState) *clusterState {
	for {
		w.mu.Lock()
		now, changed := w.last, w.changed
		w.mu.Unlock()
		if now != nil && now != last {
			return now
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// fresh returns a state that was fetched after this call, or nil if ctx ends before. The caller must be a viewer.
// It also gives an examination that has just started a moment to end, so that a new page normally has its findings.
func (w *watcher) fresh(ctx context.Context) *clusterState {
	defer w.examiner.await(ctx)
	start := time.Now()
	w.news.Set()
	var s *clusterState
	for {
		s = w.next(ctx, s)
		// A failed refresh keeps the time of the last good state, so waiting for a later time could take forever.
		if s == nil || s.problem != "" || s.at.After(start) {
			return s
		}
	}
}
