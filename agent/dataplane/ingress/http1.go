package ingress

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// http1 serves HTTP/1 on a port's connections, with one goroutine for each that isn't parked. Connections that turn
// out to be HTTP/2 are handed over to net/http.
type http1 struct {
	conns        context.Context // its end closes all connections
	unwatch      func() bool     // stops watching conns
	front        *frontend
	pool         *pool
	mirror       *mirror
	handoff      *handoffListener // to net/http
	isTranslator bool             // clients are the translator's, whose requests have passed their rules
	ended        atomic.Bool      // no new requests
	active       sync.WaitGroup   // goroutines and open connections

	mu   sync.Mutex
	open map[*clientConn]struct{}
}

// newHTTP1 returns a server whose connections last no longer than conns. Its end must be called.
func newHTTP1(conns context.Context, f *frontend, m *mirror) *http1 {
	h := &http1{conns: conns, front: f, pool: m.pool, mirror: m, open: map[*clientConn]struct{}{}}
	h.unwatch = context.AfterFunc(conns, func() { h.interrupt(func(*clientConn) bool { return true }) })
	return h
}

// serve accepts connections until the listener fails.
func (h *http1) serve(ctx context.Context, l net.Listener) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		h.active.Go(func() { h.accepted(ctx, c.(socket)) })
	}
}

// end closes idle connections and returns once no request is in flight. If another process has
// taken over listening, connections instead end with their next response: a request may be on
// its way, and would be lost if its connection were closed before.
func (h *http1) end() {
	// The translator ends after the HTTP/2 server, which is its only client.
	expectsRequests := h.front.retired.Load() && !h.isTranslator
	if !expectsRequests {
		h.ended.Store(true)
		h.interrupt(func(c *clientConn) bool { return c.waiting.Load() })
	}
	h.active.Wait()
	h.unwatch()
}

// add records a new connection, unless it is too late for one.
func (h *http1) add(c *clientConn) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.conns.Err() != nil {
		return false
	}
	h.open[c] = struct{}{}
	h.active.Add(1)
	return true
}

func (h *http1) remove(c *clientConn) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.open, c)
	h.active.Done()
}

// interrupt closes some of the connections. They don't wait for each other, as closing TLS sends a record.
func (h *http1) interrupt(selects func(*clientConn) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for c := range h.open {
		if selects(c) {
			h.active.Go(c.interrupt)
		}
	}
}

// accepted serves a new connection, after the header of a load balancer and the TLS handshake if there are any.
func (h *http1) accepted(ctx context.Context, c socket) {
	from := c.RemoteAddr()
	address := from.(*net.TCPAddr).AddrPort().Addr().Unmap().String()
	var read []byte
	if h.front.proxies.trusts(address) {
		g, err := readProxyHeader(ctx, c)
		if err != nil {
			c.Close()
			return
		}
		read = g.read
		if g.client != nil {
			from = g.client
			address, _, _ = net.SplitHostPort(from.String())
		}
	}
	if !h.front.isHTTPS() {
		h.connection(c, address, read, nil)
		return
	}
	s, result := h.front.handshake(ctx, c, address, read)
	switch result {
	case handshakeClosed:
		return
	case handshakePassthrough: // the connection is forwarded like one of protocol tcp, without the limits of HTTP
		allowUnread(c)
		h.front.passThrough(ctx, s.wire.hello.backend, c, from, s.wire.replay)
	case handshakeHTTP2:
		h.handoff.give(s, address, nil)
	case handshakeHTTP1:
		h.connection(s, address, nil, nil)
	}
}
