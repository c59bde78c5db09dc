package ingress

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"orch/agent/dataplane/accesslog"
	"orch/agent/dataplane/ledger"
	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/rules"
	"orch/agent/dataplane/sockets"
	"orch/agent/dataplane/tracing"
	"orch/agent/dataplane/transparent"
	"orch/engine/api"
	"orch/internal/wake"
)

// Publisher listens on the published ports.
type Publisher struct {
	Logger *slog.Logger
	// Sockets provides the listening sockets; nil: the publisher opens its own.
	Sockets *sockets.Set
	// Dial connects to a target on another node; nil: only targets on this node can be reached.
	Dial func(context.Context, *api.Target) (net.Conn, error)
	// Closed, if set, is called when the result of ClosedPorts may have changed.
	Closed func()
	// Ended, if set, is called when a connection to a task out of rotation has ended.
	Ended func()
	// AwaitedChanged, if set, is called when the result of Awaited may have changed. It must not block.
	AwaitedChanged func()
	// LogAccess, if set, gets the requests that rules with access_log take.
	LogAccess func(*accesslog.Entry)
	// Trace, if set, gets the sampled requests that rules with tracing take.
	Trace func(*tracing.Span, *accesslog.Entry)
	// IsGateway, if set, reports whether the DNS queries of tasks arrive at an address and port. Nothing is published
	// there, even while the DNS server doesn't listen.
	IsGateway func(address netip.Addr, port uint32) bool
	// Limits are those of protocol "http".
	Limits Limits

	counters     counters
	ledger       ledger.Ledger
	gauges       gauges
	certificates certificates
	tickets      tickets
	proxies      proxies
	pump         pump.Pump
	sources      transparent.Sources
	draining     atomic.Bool
	portals      portals

	mu          sync.Mutex
	ctx         context.Context
	retired     bool
	frontends   map[string]*frontend
	limiters    rules.Limiters
	unpublished []*backend // no longer published, but may have connections
	created     int        // backends so far
	work        sync.WaitGroup
	answers     sync.WaitGroup // of awaitAnswers
}

// Start makes the publisher serve its ports; Run must follow.
func (p *Publisher) Start(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ctx = ctx
	for _, f := range p.frontends {
		p.open(f)
	}
}

// Run serves until ctx ends and all its connections are closed.
func (p *Publisher) Run(ctx context.Context) error {
	p.Start(ctx)
	<-ctx.Done()
	p.mu.Lock()
	p.ctx = nil
	p.mu.Unlock()
	p.pump.Close()
	p.work.Wait()
	p.answers.Wait()
	return ctx.Err()
}

// awaitAnswers calls Ended once the datagrams sent so far are no longer in flight, unless Run ends
// before; p.mu is held.
func (p *Publisher) awaitAnswers() {
	if ctx := p.ctx; ctx != nil && p.Ended != nil {
		p.answers.Go(func() {
			if wake.Sleep(ctx, datagramTimeout) {
				p.Ended()
			}
		})
	}
}

// Publish replaces all routes. Open connections stay, unless their task has lost the port's role. While Run runs, it
// returns once all ports listen, or have failed to.
func (p *Publisher) Publish(routes []*api.Route) {
	for _, f := range p.publish(routes) {
		<-f.tried
	}
}

// publish returns the frontends that listen, or are about to.
func (p *Publisher) publish(routes []*api.Route) (listening []*frontend) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pruneUnpublished()
	p.gauges.set(routes, p.awaitedChanged)
	if p.frontends == nil {
		p.frontends = map[string]*frontend{}
	}
	// These have the same keys as p.frontends.
	wanted := map[string]bool{}       // the port has any route
	published := map[string]bool{}    // it has a route without a rule, which gets what no rule matches
	rows := map[string][]*api.Route{} // its routes with rules
	for _, r := range routes {
		address := net.JoinHostPort(r.HostIp, strconv.FormatUint(uint64(r.Port), 10))
		key := address + "/" + r.Protocol
		wanted[key] = true
		f := p.frontends[key]
		if f == nil {
			f = p.newFrontend(r, address)
			p.frontends[key] = f
		}
		if r.Rule != nil {
			rows[key] = append(rows[key], r)
			continue
		}
		published[key] = true
		f.set(r)
	}
	p.portals.set(p.frontends) // before a new rule sends its first check

	releasing := map[uint32][]chan struct{}{} // by port
	for key, f := range p.frontends {
		p.unpublished = append(p.unpublished, f.setRules(rows[key], p.newBackend)...)
		if wanted[key] {
			continue
		}
		delete(p.frontends, key)
		p.closeFrontend(f)
		if f.cancel != nil {
			releasing[f.port] = append(releasing[f.port], f.released)
		}
	}
	for key, f := range p.frontends {
		if f.cancel == nil {
			f.predecessors = releasing[f.port]
		}
		if !published[key] && f.published.Swap(false) {
			f.unpublish() // the service has stopped publishing the port, which stays open for its rules
		}
		p.open(f) // last: its first request may come at once, and needs the rules
		if f.cancel != nil {
			listening = append(listening, f)
		}
	}
	return listening
}

// newFrontend returns the frontend for a route's port, which doesn't listen yet; p.mu is held.
func (p *Publisher) newFrontend(r *api.Route, address string) *frontend {
	f := &frontend{
		backend: p.newBackend(r), hostIP: r.HostIp, port: r.Port, address: address, protocol: r.Protocol,
		inside: r.Inside, sockets: p.Sockets, logger: p.Logger, tried: make(chan struct{}),
		certificates: &p.certificates, proxies: &p.proxies, work: &p.work, portals: &p.portals,
		logAccess: p.LogAccess, trace: p.Trace, limiters: &p.limiters, draining: &p.draining,
	}
	f.released = make(chan struct{})
	f.markReleased = sync.OnceFunc(func() { close(f.released) })
	if p.IsGateway != nil && (r.Port == api.DNSPort || r.Port == api.SpareDNSPort) {
		f.isGateway = func(a netip.Addr) bool { return p.IsGateway(a, r.Port) }
	}
	if f.isHTTPS() {
		f.tls = newTLS(&p.certificates, &p.tickets)
		f.tls.GetConfigForClient = f.forHello
	}
	return f
}

// closeFrontend stops listening on a port without routes; p.mu is held. Its open connections still count as in flight.
func (p *Publisher) closeFrontend(f *frontend) {
	p.unpublished = append(p.unpublished, f.backend)
	if f.cancel != nil {
		f.cancel()
	}
	f.unpublish()
	if p.Closed != nil { // ClosedPorts may have listed the port
		p.Closed()
	}
}

// newBackend returns the backend of a new route, which has no targets yet.
func (p *Publisher) newBackend(r *api.Route) *backend {
	p.created++
	b := &backend{
		name: fmt.Sprintf("%d.service", p.created), counters: &p.counters, dial: p.Dial, ended: p.Ended,
		limits: p.Limits.orDefault(), pump: &p.pump, sources: &p.sources, gauges: &p.gauges, ledger: &p.ledger,
		counts: map[string]int{}, tenures: map[string]tenure{}, targetsChanged: make(chan struct{}),
	}
	if r.Protocol == api.ProtocolUDP {
		b.awaitAnswers = p.awaitAnswers
	}
	return b
}

// Certify replaces the certificates of host names. It returns which can't be used.
func (p *Publisher) Certify(all []*api.NameCertificate) error { return p.certificates.set(all) }

// SetTicketKeys replaces the keys of TLS clients' session tickets, of 32 bytes each. The first one encrypts new
// tickets. Without keys, only this publisher can resume the sessions that it has begun.
func (p *Publisher) SetTicketKeys(keys [][]byte) { p.tickets.set(keys) }

// Trust replaces the networks of the load balancers before this node, which are trusted to name their clients.
func (p *Publisher) Trust(cidrs []string) { p.proxies.set(cidrs) }

// Retire stops listening for good, as another process has taken over the sockets. Open connections continue, and HTTP
// connections end with their next response. It returns once none is left, or Run's context has ended.
func (p *Publisher) Retire() {
	p.mu.Lock()
	p.retired = true
	for _, f := range p.frontends {
		f.retired.Store(true)
		if f.cancel != nil {
			f.cancel()
		}
	}
	p.mu.Unlock()
	p.work.Wait()
}

// InFlight counts the connections to each of the tasks, leaving out those without any. It
// includes connections of ports that are no longer published.
func (p *Publisher) InFlight(tasks map[string]bool) map[string]uint32 {
	all := map[string]uint32{}
	p.eachBackend(func(b *backend) { b.inFlight(tasks, all) })
	return all
}

// TotalInFlight counts the connections and requests that are in flight to any task.
func (p *Publisher) TotalInFlight() (sum uint32) {
	p.eachBackend(func(b *backend) {
		b.mu.Lock()
		defer b.mu.Unlock()
		for _, n := range b.counts {
			sum += uint32(n)
		}
	})
	return sum
}

func (p *Publisher) eachBackend(do func(*backend)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.frontends {
		do(f.backend)
		for _, b := range f.byRule {
			do(b)
		}
	}
	for _, b := range p.unpublished {
		do(b)
	}
}

// pruneUnpublished removes ports that are no longer published and have no connections; p.mu is held.
func (p *Publisher) pruneUnpublished() {
	p.unpublished = slices.DeleteFunc(p.unpublished, func(b *backend) bool { return !b.isBusy() })
}
