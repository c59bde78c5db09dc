package ingress

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

const (
	// hold is how long a connection waits for a task to come into rotation.
	hold = 30 * time.Second
	// maxWakeHold replaces hold for a service with autoscale, whose first task may have to wait for its database.
	maxWakeHold = 2 * time.Minute
	// held is how many connections may wait per port.
	held        = 1024
	dialTimeout = pump.ConnectTimeout
	// unreachedFor is the pause before retrying a target that couldn't be reached, if there is no other.
	unreachedFor = 250 * time.Millisecond
	// firstUnreachedFor replaces it when a service has just woken, and doubles from there. A task without a health
	// check comes into rotation before it listens.
	firstUnreachedFor = 10 * time.Millisecond
)

// backend is the tasks that one kind of traffic goes to. Its mutex guards the fields below it.
type backend struct {
	name     string                // unique in this process
	counters *counters             // nil: nothing is counted
	share    atomic.Pointer[share] // of the requests, which is copied; nil: none
	logs     atomic.Bool           // the access log has requests to it
	logged   atomic.Uint64         // counts the requests that may be logged
	timeout  atomic.Int64          // of its rule, in nanoseconds; 0: none
	dial     func(context.Context, *api.Target) (net.Conn, error)
	pump     *pump.Pump
	sources  *transparent.Sources
	limits   Limits
	ended    func()

	awaitAnswers func() // of the publisher; nil unless the traffic is datagrams
	protocols    protocols

	affinity atomic.Pointer[affinity] // nil: clients don't stay with a task
	secure   atomic.Pointer[taskTLS]  // nil: tasks are reached without TLS
	meter    atomic.Pointer[meter]    // nil: the load isn't counted
	forRole  atomic.Bool              // see api.Route
	gauges   *gauges                  // of the publisher

	mu         sync.Mutex
	service    string
	wokeAt     time.Time // when a service with autoscale got its first target
	targets    []*api.Target
	counts     map[string]int    // connections, or requests, by task
	tenures    map[string]tenure // by task
	turn       int               // where to start among equal targets
	proxied    bool              // tasks get the client's address by the PROXY protocol
	steered    bool              // fresh targets get newPercent of the traffic
	newPercent int
	flows      flows // udp
	waiting    int
	gone       bool          // the port is no longer published: connections don't wait
	news       chan struct{} // closed when targets change
}

// set replaces what the traffic goes to, and how it is spread.
func (b *backend) set(r *api.Route) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gone = false
	b.service = r.Service
	b.proxied, b.steered, b.newPercent = r.ProxyProtocol, r.Steered, int(r.NewPercent)
	b.share.Store(shareOf(r))
	b.logs.Store(r.Rule.GetAccessLog() > 0 || r.Rule.GetTracing() != nil)
	b.affinity.Store(affinityOf(r))
	b.meter.Store(b.gauges.meterOf(r))
	b.secure.Store(taskTLSOf(r.Rule, b.secure.Load(), b.limits.Handshake))
	if r.Autoscaled != nil && len(b.targets) == 0 {
		b.wokeAt = time.Now()
	}
	b.setTenures(r)
	b.lead(r.Targets)
}

// sendsAddress reports whether tasks get the client's address by the PROXY protocol.
func (b *backend) sendsAddress() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.proxied
}

// lead replaces the targets; b.mu and the mutex of the publisher are held.
func (b *backend) lead(targets []*api.Target) {
	if slices.EqualFunc(b.targets, targets, func(a, b *api.Target) bool { return proto.Equal(a, b) }) {
		return
	}
	b.targets = targets
	if b.awaitAnswers != nil {
		b.awaitAnswers() // of the removed targets
	}
	close(b.news)
	b.news = make(chan struct{})
}

// tries holds the targets that a connection, or request, was sent to. The value is true if the
// target may have seen it, and false if it couldn't be reached.
type tries map[string]bool

// pick reserves a target that wasn't tried, or returns nil if none is left. With steered
// traffic it prefers the version whose turn it is; then targets that aren't suspect; then the
// one with the fewest connections.
func (b *backend) pick(tried tries) (best *api.Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(tried) == 0 {
		b.turn++
	}
	// Of 100 consecutive turns, newPercent go to the new version, evenly spread.
	fresh := b.turn*b.newPercent%100 < b.newPercent
	for i := range b.targets {
		t := b.targets[(b.turn+i)%len(b.targets)]
		if _, was := tried[t.TaskId]; !was && (best == nil || b.better(t, best, fresh)) {
			best = t
		}
	}
	if best != nil {
		b.counts[best.TaskId]++
	}
	return best
}

// unturn returns a turn, as the same request will be picked for again.
func (b *backend) unturn() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.turn--
}

// busy reports whether a connection or request to a task is in flight.
func (b *backend) busy() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.counts) > 0
}

// inFlight adds the connections to each of the tasks, and the unanswered datagrams, to all.
func (b *backend) inFlight(tasks map[string]bool, all map[string]uint32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for task, n := range b.counts {
		if tasks[task] {
			all[task] += uint32(n)
		}
	}
	for task, n := range b.flows.unanswered() {
		if tasks[task] {
			all[task] += n
		}
	}
}

// leave marks the port as no longer published. Waiting connections end at once, as no task will come.
func (b *backend) leave() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gone = true
	b.setTenures(nil)
	b.lead(nil)
	close(b.news)
	b.news = make(chan struct{})
}

// handOver is leave for a backend whose requests another service gets from now on. The few that are already on their
// way still go to its tasks.
func (b *backend) handOver() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.gone = true
	close(b.news)
	b.news = make(chan struct{})
}

// next is pick, but waits while no target is left. It returns nil once ctx has ended, if too
// many connections wait, or if the port is no longer published. Targets that couldn't be
// reached are retried after retryPause.
func (b *backend) next(ctx context.Context, tried tries) *api.Target {
	for {
		b.mu.Lock()
		news, pause := b.news, b.retryPause(time.Now())
		b.mu.Unlock()
		if target := b.pick(tried); target != nil {
			return target
		}
		some, cancel := ctx, context.CancelFunc(func() {})
		if slices.Contains(slices.Collect(maps.Values(tried)), false) {
			some, cancel = context.WithTimeout(ctx, pause)
		}
		changed := b.wait(some, news)
		late := some.Err() != nil
		cancel()
		switch {
		case changed:
			clear(tried)
		case !late || ctx.Err() != nil:
			return nil
		default:
			maps.DeleteFunc(tried, func(_ string, seen bool) bool { return !seen })
		}
	}
}

// retryPause returns the pause before a target that couldn't be reached is retried; b.mu is held.
func (b *backend) retryPause(now time.Time) time.Duration {
	return min(max(now.Sub(b.wokeAt), firstUnreachedFor), unreachedFor)
}

// better reports whether to prefer t to another target.
func (b *backend) better(t, than *api.Target, fresh bool) bool {
	switch {
	case b.steered && t.Fresh != than.Fresh:
		return t.Fresh == fresh
	case t.Suspect != than.Suspect:
		return than.Suspect
	}
	return b.counts[t.TaskId] < b.counts[than.TaskId]
}

func (b *backend) release(t *api.Target) {
	b.mu.Lock()
	if b.counts[t.TaskId]--; b.counts[t.TaskId] == 0 {
		delete(b.counts, t.TaskId)
	}
	out := b.gone || !slices.ContainsFunc(b.targets, func(o *api.Target) bool { return o.TaskId == t.TaskId })
	b.mu.Unlock()
	if out && b.ended != nil {
		b.ended()
	}
}

// key returns the key under which requests to a target are counted, or copied ones.
func (b *backend) key(t *api.Target, copied bool) countKey {
	b.mu.Lock()
	defer b.mu.Unlock()
	return countKey{b.service, t.Version, copied}
}

// count counts a request, or the opening of a connection, to a target.
func (b *backend) count(t *api.Target, start time.Time, failed, copied bool) {
	now := time.Now()
	b.counters.count(b.key(t, false), now, now.Sub(start), failed)
	if copied {
		b.counters.count(b.key(t, true), now, now.Sub(start), failed)
	}
}

// broke counts a response that the target didn't complete.
func (b *backend) broke(t *api.Target, copied bool) {
	b.counters.broke(b.key(t, false), time.Now())
	b.fail(t, broken(t.TaskId, "did not complete its response"))
	if copied {
		b.counters.broke(b.key(t, true), time.Now())
	}
}

func (b *backend) isRelayed(t *api.Target) bool { return t.Node != "" && b.dial != nil }

// reach connects to a target, directly or through the relay of its node.
func (b *backend) reach(ctx context.Context, t *api.Target) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if !b.isRelayed(t) {
		network := "tcp"
		if t.Udp {
			network = "udp"
		}
		client, _ := transparent.Client(ctx)
		return transparent.Dial(ctx, network, t.Address, b.sources.Local(client, t))
	}
	return b.dial(ctx, t)
}

// wait waits until the targets change, and reports whether they did.
func (b *backend) wait(ctx context.Context, news <-chan struct{}) bool {
	b.mu.Lock()
	if b.waiting >= held || b.gone {
		b.mu.Unlock()
		return false
	}
	b.waiting++
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		b.waiting--
		b.mu.Unlock()
	}()
	select {
	case <-ctx.Done():
		return false
	case <-news:
		return true
	}
}
