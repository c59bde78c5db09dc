package ingress

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/ledger"
	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/split"
	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

const (
	// holdTimeout is how long a connection waits for a task to come into rotation.
	holdTimeout = 30 * time.Second
	// maxWakeHold replaces holdTimeout for a service with autoscale, whose first task may have to wait for its
	// database.
	maxWakeHold = 2 * time.Minute
	// maxHeld is how many connections may wait per port.
	maxHeld     = 1024
	dialTimeout = pump.ConnectTimeout
	// maxRetryPause is the pause before retrying a target that couldn't be reached, if there is no other.
	maxRetryPause = 250 * time.Millisecond
	// minRetryPause replaces it when a service has just woken, and doubles from there. A task without a health
	// check comes into rotation before it listens.
	minRetryPause = 10 * time.Millisecond
)

// backend is the tasks that one kind of traffic goes to. Its mutex guards the fields below it.
type backend struct {
	name        string                      // unique in this process
	counters    *counters                   // nil: nothing is counted
	ledger      *ledger.Ledger              // of the publisher
	mirrorShare atomic.Pointer[mirrorShare] // of the requests, which is copied; nil: none
	logs        atomic.Bool                 // the access log has requests to it
	logged      atomic.Uint64               // counts the requests that may be logged
	timeout     atomic.Int64                // of its rule, in nanoseconds; 0: none
	dial        func(context.Context, *api.Target) (net.Conn, error)
	pump        *pump.Pump
	sources     *transparent.Sources
	limits      Limits
	ended       func() // see Publisher.Ended

	awaitAnswers func() // of the publisher; nil unless the traffic is datagrams
	protocols    protocols

	affinity atomic.Pointer[affinity] // nil: clients don't stay with a task
	taskTLS  atomic.Pointer[taskTLS]  // nil: tasks are reached without TLS
	meter    atomic.Pointer[meter]    // nil: the load isn't counted
	forRole  atomic.Bool              // the port has a role, see role.go
	httpPort atomic.Uint32            // tcp: the port of the tasks if it has responded in HTTP, see sniff.go
	gauges   *gauges                  // of the publisher

	forwardsRequests atomic.Bool // as opposed to connections or datagrams
	sniffers         sync.Map    // tcp: the set of the *sniffer of each open connection that has had a request

	vainSearches vainSearches // for assets
	hasVersions  atomic.Bool  // assetTargets has tasks of several

	mu                sync.Mutex
	service           string
	wokeAt            time.Time // when a service with autoscale got its first target
	downSince         time.Time // zero while there are targets, or the service is meant to have none
	targets           []*api.Target
	assetTargets      []*api.Target     // that a search for an asset may ask
	searchesEnd       time.Time         // zero: searches for assets go on for as long as there are several versions
	counts            map[string]int    // connections, or requests, by task
	tenures           map[string]tenure // by task
	rotation          *rotation         // is replaced when the targets or their shares change
	versions          split.Split       // follows newPercent
	usesProxyProtocol bool              // tasks get the client's address by the PROXY protocol
	steered           bool              // fresh targets get newPercent of the traffic
	newPercent        int
	flows             flows         // udp
	waiting           int           // how many connections and requests are held
	isUnpublished     bool          // the port is no longer published: connections don't wait
	targetsChanged    chan struct{} // closed when targets change
}

// set replaces what the traffic goes to, and how it is spread.
func (b *backend) set(r *api.Route) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isUnpublished = false
	if b.service != r.Service {
		b.httpPort.Store(0)
	}
	b.service = r.Service
	b.usesProxyProtocol = r.ProxyProtocol
	isHTTP := r.Protocol == api.ProtocolHTTP || r.Protocol == api.ProtocolHTTPS
	b.forwardsRequests.Store(isHTTP && !r.Rule.GetPassthrough())
	b.setShares(r.Steered, int(r.NewPercent))
	b.mirrorShare.Store(mirrorShareOf(r))
	b.logs.Store(r.Rule.GetAccessLog() > 0 || r.Rule.GetTracing() != nil)
	b.affinity.Store(affinityOf(r))
	b.meter.Store(b.gauges.meterOf(r))
	b.taskTLS.Store(taskTLSOf(r.Rule, b.taskTLS.Load(), b.limits.Handshake))
	if r.Autoscaled != nil && len(b.targets) == 0 {
		b.wokeAt = time.Now() // the last update that gets here is the one that brings the first target
	}
	isDown := len(r.Targets) == 0 && !r.Rule.GetClosed() && !r.Autoscaled.GetAsleep()
	if !isDown {
		b.downSince = time.Time{}
	} else if b.downSince.IsZero() {
		b.downSince = time.Now()
	}
	b.setTenures(r)
	b.setTargets(r.Targets)
	b.setAssetTargets(r)
}

// sendsAddress reports whether tasks get the client's address by the PROXY protocol.
func (b *backend) sendsAddress() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usesProxyProtocol
}

// setShares changes how the traffic is divided between versions; b.mu is held.
func (b *backend) setShares(steered bool, newPercent int) {
	if steered == b.steered && newPercent == b.newPercent {
		return
	}
	b.steered = steered
	b.newPercent = newPercent
	b.versions.Set(newPercent)
	b.rotation = newRotation(b.targets, steered)
}

// setTargets replaces the targets; b.mu and the mutex of the publisher are held.
func (b *backend) setTargets(targets []*api.Target) {
	if slices.EqualFunc(b.targets, targets, func(a, b *api.Target) bool { return proto.Equal(a, b) }) {
		return
	}
	b.targets = targets
	b.rotation = newRotation(targets, b.steered)
	if b.awaitAnswers != nil {
		b.awaitAnswers() // a removed task may stop once its datagrams have timed out, which nothing else reports
	}
	b.wakeWaiters()
}

// wakeWaiters makes the held connections look at the targets again; b.mu is held.
func (b *backend) wakeWaiters() {
	close(b.targetsChanged)
	b.targetsChanged = make(chan struct{})
}

// isBusy reports whether a connection or request to a task is in flight.
func (b *backend) isBusy() bool {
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

// unpublish marks the port as no longer published. Waiting connections end at once, as no task will come.
func (b *backend) unpublish() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isUnpublished = true
	b.downSince = time.Time{}
	b.setTenures(nil)
	b.setTargets(nil)
	b.assetTargets = nil
	b.wakeWaiters() // even if there were no targets to remove
}

// handOver is called instead of unpublish when a rule moves to another service. The backend keeps its targets, because
// a request that has just matched the old rule may not have picked one yet, and would get status 503.
func (b *backend) handOver() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isUnpublished = true
	b.wakeWaiters()
}

// key returns the key under which requests to a target are counted.
func (b *backend) key(t *api.Target) countKey {
	b.mu.Lock()
	defer b.mu.Unlock()
	return countKey{service: b.service, version: t.Version}
}

// mirrorKey is key for mirrored requests and their copies.
func (b *backend) mirrorKey(t *api.Target) countKey {
	key := b.key(t)
	key.copied = true
	return key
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
