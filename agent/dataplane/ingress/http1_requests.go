package ingress

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"
)

// exchange handles the requests on one connection, one after the other, until that is parked.
type exchange struct {
	*clientConn
	in           []byte // read, but not used yet
	space        []byte // an empty buffer to which in returns when it is used up, which saves allocations
	out          []byte // in which the head for the task is built, and then the one for the client
	request      request
	response     response
	upstream     *upstream  // the task's connection whose response is forwarded
	hasWholeBody bool       // the request's body came with its head
	body         *upload    // the request's body otherwise, once its upload has started
	copy         *duplicate // nil: the new version gets no copy of the request
	download     bodyCopier // the response's body
	watch        *watch
	direct       *rawSocket // of the client, without TLS

	parkAt   time.Time     // the connection's read deadline, if that is the one for parking
	unparked time.Duration // how long the connection has been idle while it couldn't be parked

	route           // of the current request
	account account // of the current request
	limits  Limits  // of the current request
}

// exchanges keeps buffers and a timer for the next connection that has a request.
var exchanges = sync.Pool{New: func() any {
	return &exchange{space: make([]byte, 0, smallChunk), watch: new(watch), direct: newRawSocket(nil)}
}}

// newExchange returns an exchange for a connection of which some bytes were already read.
func newExchange(c *clientConn, read []byte) *exchange {
	x := exchanges.Get().(*exchange)
	x.clientConn = c
	x.in = append(x.space, read...)
	x.limits = c.front.limits
	x.watch.client, x.watch.limits = c.client, &x.limits
	x.direct.raw = c.raw
	x.direct.isCorked.Store(false)
	return x
}

// recycle ends the use of an exchange.
func (x *exchange) recycle() {
	if x.body != nil {
		return // its upload may still use it
	}
	x.reset()
	_ = x.watch.end()
	x.watch.client, x.direct.raw = nil, nil
	*x = exchange{
		space: x.space, out: x.out, request: x.request, response: x.response, watch: x.watch, direct: x.direct,
	}
	exchanges.Put(x)
}

// reportsOutcome reports whether the translator gets to know what became of the request, for the access log.
func (x *exchange) reportsOutcome() bool { return x.fixed != nil && x.fixed.logs.Load() }

// preface starts the connection of an HTTP/2 client (RFC 9113, section 3.4).
var preface = []byte("PRI * HTTP/2.0\r\n\r\n")

// connOutcome is what becomes of a connection after its requests.
type connOutcome int

const (
	closes connOutcome = iota
	staysIdle
	speaksHTTP2
)

// errIdle means that no request has started within parkAfter.
var errIdle = errors.New("the connection is idle")

// serveRequests serves until the connection ends, is idle, or turns out to be HTTP/2.
func (x *exchange) serveRequests(ctx context.Context) connOutcome {
	hasResponded := false
	for x.markWaiting() {
		if hasResponded && x.parksAtOnce() {
			return staysIdle
		}
		size, err := x.readHead()
		if err == errIdle {
			return staysIdle
		}
		x.waiting.Store(false)
		x.unparked = 0
		if refused, ok := err.(*refusal); ok {
			x.request = request{}
			x.refuseHead(refused)
			return closes
		}
		if err != nil {
			return closes
		}
		if !x.isTranslator && bytes.HasPrefix(x.in, preface) {
			return speaksHTTP2
		}
		x.request.isPrepared = x.isTranslator
		refused := x.request.parse(x.in[:size])
		x.in = x.in[size:]
		if refused != nil {
			x.refuseHead(refused)
			return closes
		}
		if x.front.retired.Load() {
			x.request.isLast = true // the client then reconnects to this process's successor
		}
		if !x.serve(ctx) {
			return closes
		}
		x.reset()
		hasResponded = true
	}
	return closes
}

// parksAtOnce reports whether the connection is parked after a response, without waiting for parkAfter. Most clients
// pause for longer. Waiting would take a stack meanwhile, and memory in Go's poller for as long as they are connected.
func (x *exchange) parksAtOnce() bool {
	// A pipelined request that has already left the socket would never end the parking.
	hasBuffered := len(x.in) > 0 || (x.secured != nil && x.secured.hasBuffered())
	return !x.isBusy && !hasBuffered
}

// refuseHead responds to a request whose head is invalid.
func (x *exchange) refuseHead(refused *refusal) {
	x.hasWholeBody = true // there is no upload: linger reads the rest
	x.respondWithError(refused)
}

// reset releases what the next request doesn't need.
func (x *exchange) reset() {
	if len(x.in) == 0 {
		x.in = x.space
	}
	if cap(x.out) > maxOutBuffer {
		x.out = nil // one large message must not keep its buffer in the pool
	}
	x.request = request{headers: x.request.emptied()}
	x.response = response{headers: x.response.emptied()}
	if !x.hasWholeBody {
		x.parkAt = time.Time{} // the upload has set deadlines of its own
	}
	x.upstream = nil
	x.body = nil
	x.copy = nil
	x.download = bodyCopier{}
	x.route = route{}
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
	// Setting a deadline for each request would cost CPU time, so one is reused until half of it has passed.
	if time.Until(x.parkAt) < parkAfter/2 {
		x.parkAt = time.Now().Add(parkAfter)
		_ = x.client.SetReadDeadline(x.parkAt)
	}
	started := false // some of the head has arrived
	seen := 0        // how many bytes were searched for its end
	for {
		if rest := bytes.TrimLeft(x.in, "\r\n"); len(rest) == 0 { // empty lines are skipped (RFC 9112, section 2.2)
			x.in = x.space
		} else {
			x.in = rest
			switch size := headSize(x.in, seen); {
			case size > maxHeader, size == 0 && len(x.in) > maxHeader:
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
		if err == nil {
			continue
		}
		isTimeToPark := !x.parkAt.IsZero() && errors.Is(err, os.ErrDeadlineExceeded)
		if !isTimeToPark {
			return 0, errGone
		}
		if !started {
			return 0, errIdle
		}
		// Parking would lose the part of the head that has arrived. The client gets one longer deadline for the rest.
		x.parkAt = time.Time{}
		_ = x.client.SetReadDeadline(time.Now().Add(x.front.limits.Request))
	}
}
