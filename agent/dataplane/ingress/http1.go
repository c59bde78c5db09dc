package ingress

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// http1 serves HTTP/1 on a port's connections, with one goroutine for each that isn't parked. Connections that turn
// out to be HTTP/2 are handed over to net/http.
type http1 struct {
	conns   context.Context // its end closes all connections
	unwatch func() bool     // stops watching conns
	front   *frontend
	kept    *pool
	mirror  *mirror
	handoff *handoffListener // to net/http
	inner   bool             // clients are the translator's, whose requests have passed their rules
	ended   atomic.Bool      // no new requests
	active  sync.WaitGroup   // goroutines and open connections

	mu   sync.Mutex
	open map[*clientConn]struct{}
}

// newHTTP1 returns a server whose connections last no longer than conns. Its end must be called.
func newHTTP1(conns context.Context, f *frontend, m *mirror) *http1 {
	h := &http1{conns: conns, front: f, kept: m.kept, mirror: m, open: map[*clientConn]struct{}{}}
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
	if !h.front.retired.Load() || h.inner {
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
		g, err := greet(ctx, c)
		if err != nil {
			c.Close()
			return
		}
		if read = g.read; g.client != nil {
			from = g.client
			address, _, _ = net.SplitHostPort(from.String())
		}
	}
	if !h.front.secure() {
		h.connection(c, address, read, nil)
		return
	}
	s, http2 := h.front.handshake(ctx, c, address, read)
	switch {
	case s == nil:
	case s.wire.hello != nil:
		allowUnread(c)
		h.front.pass(ctx, s.wire.hello.to, c, from, s.wire.replay)
	case http2:
		h.handoff.give(s, address, nil)
	default:
		h.connection(s, address, nil, nil)
	}
}

// exchange handles the requests on one connection, one after the other, until that is parked.
type exchange struct {
	*clientConn
	in       []byte // read, but not used yet
	space    []byte // empty, for in
	out      []byte
	request  request
	response response
	upstream *upstream  // the task's connection whose response is forwarded
	whole    bool       // the request's body came with its head
	body     *upload    // the request's body otherwise, once its upload has started
	copy     *duplicate // nil: the new version gets no copy of the request
	down     passage    // the response's body
	watch    *watch
	direct   *direct // of the client, without TLS

	parkAt   time.Time     // the connection's read deadline, if that is the one for parking
	unparked time.Duration // how long the connection has been idle while it couldn't be parked

	route         // of the current request
	limits Limits // of the current request
}

// exchanges keeps buffers and a timer for the next connection that has a request.
var exchanges = sync.Pool{New: func() any {
	return &exchange{space: make([]byte, 0, small), watch: new(watch), direct: newDirect(nil)}
}}

// newExchange returns an exchange for a connection of which some bytes were already read.
func newExchange(c *clientConn, read []byte) *exchange {
	x := exchanges.Get().(*exchange)
	x.clientConn, x.in, x.limits = c, append(x.space, read...), c.front.limits
	x.watch.client, x.watch.limits = c.client, &x.limits
	x.direct.raw = c.raw
	x.direct.more.Store(false)
	return x
}

// recycle ends the use of an exchange.
func (x *exchange) recycle() {
	if x.body != nil {
		return // its upload may still use it
	}
	x.forget()
	_ = x.watch.end()
	x.watch.client, x.direct.raw = nil, nil
	*x = exchange{
		space: x.space, out: x.out, request: x.request, response: x.response, watch: x.watch, direct: x.direct,
	}
	exchanges.Put(x)
}

// reports reports whether the translator gets to know what became of the request, for the access log.
func (x *exchange) reports() bool { return x.fixed != nil && x.fixed.logs.Load() }

// preface starts the connection of an HTTP/2 client (RFC 9113, section 3.4).
var preface = []byte("PRI * HTTP/2.0\r\n\r\n")

// sequel is what becomes of a connection after its requests.
type sequel int

const (
	closes sequel = iota
	staysIdle
	speaksHTTP2
)

// errIdle means that no request has started within parkAfter.
var errIdle = errors.New("the connection is idle")

// requests serves until the connection ends, is idle, or turns out to be HTTP/2.
func (x *exchange) requests(ctx context.Context) sequel {
	for x.waits() {
		size, err := x.readHead()
		if err == errIdle {
			return staysIdle
		}
		x.waiting.Store(false)
		x.unparked = 0
		var refused *refusal
		if err == nil {
			if !x.inner && bytes.HasPrefix(x.in, preface) {
				return speaksHTTP2
			}
			x.request.isPrepared = x.inner
			refused = x.request.parse(x.in[:size])
			x.in = x.in[size:]
		} else if refused, _ = err.(*refusal); refused == nil {
			return closes
		} else {
			x.request = request{}
		}
		if refused != nil {
			x.whole = true // there is no upload: linger reads the rest
			x.fails(refused)
			return closes
		}
		if x.front.retired.Load() {
			x.request.last = true
		}
		if !x.serve(ctx) {
			return closes
		}
		x.forget()
	}
	return closes
}

// forget releases what the next request doesn't need.
func (x *exchange) forget() {
	if len(x.in) == 0 {
		x.in = x.space
	}
	if cap(x.out) > 2*smallHead {
		x.out = nil
	}
	x.request = request{headers: x.request.forget()}
	x.response = response{headers: x.response.forget()}
	if !x.whole {
		x.parkAt = time.Time{} // the upload has set deadlines of its own
	}
	x.upstream, x.body, x.copy, x.down, x.route = nil, nil, nil, passage{}, route{}
}

// fill waits for data, without a buffer, and appends it to x.in. begun reports whether anything has arrived, which with
// TLS may be less than a record.
func (x *exchange) fill() (begun bool, err error) {
	var b *[chunk]byte
	var n int
	if x.secured != nil {
		b, n, err = x.secured.next(func() { begun = true })
	} else {
		b, n, err = x.direct.next()
	}
	if n == 0 {
		return begun, cmp.Or(err, io.EOF)
	}
	x.in = append(x.in, b[:n]...)
	chunks.Put(b)
	return true, nil
}

// readHead reads until x.in starts with a complete head, and returns its size.
func (x *exchange) readHead() (int, error) {
	// Most heads arrive at once and soon, so one deadline serves many of them.
	if time.Until(x.parkAt) < parkAfter/2 {
		x.parkAt = time.Now().Add(parkAfter)
		_ = x.client.SetReadDeadline(x.parkAt)
	}
	for started, seen := false, 0; ; {
		if rest := bytes.TrimLeft(x.in, "\r\n"); len(rest) == 0 { // RFC 9112, section 2.2
			x.in = x.space
		} else {
			x.in = rest
			switch size := headSize(x.in, seen); {
			case size > mostHeader, size == 0 && len(x.in) > mostHeader:
				return 0, errHeadSize
			case size > 0:
				return size, nil
			case !token[x.in[0]]: // for example TLS, whose client would wait for an answer
				return 0, errRequestLine
			}
			started, seen = true, len(x.in)
		}
		begun, err := x.fill()
		started = started || begun
		switch {
		case err == nil:
		case x.parkAt.IsZero() || !errors.Is(err, os.ErrDeadlineExceeded):
			return 0, errGone
		case !started:
			return 0, errIdle
		default:
			x.parkAt = time.Time{}
			_ = x.client.SetReadDeadline(time.Now().Add(x.front.limits.Request))
		}
	}
}
