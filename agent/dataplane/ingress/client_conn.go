package ingress

import (
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"orch/agent/dataplane/idle"
)

// parkAfter is how long a connection waits for a request, at most, before it gives up its goroutine and its exchange.
// Parking costs system calls and a new stack, which a busy connection shouldn't pay for each request. Any other one is
// parked right after its response, see parksAtOnce.
const parkAfter = 40 * time.Millisecond

// socket is a client's connection.
type socket interface {
	net.Conn
	syscall.Conn
	CloseWrite() error
}

// clientConn is all that is kept of an HTTP/1 connection while it is parked. Everything else belongs in exchange.
type clientConn struct {
	*http1
	client  socket
	raw     syscall.RawConn
	secured *secured // client, if that uses TLS
	fixed   *backend // only for the translator: all requests go there, whatever the frontend's rules say
	address string   // of the client, or of a load balancer that sends requests of several; empty: the translator's

	waiting  atomic.Bool // for a request, whether parked or not
	isBusy   bool        // its last parking has ended within parkAfter
	parkedAt time.Time
	parked   idle.Waiter
}

// connection serves the requests of a client at an address, of which some bytes were already read. They all go to the
// backend to, or by the frontend's rules if that is nil. It may return before the connection ends.
func (h *http1) connection(client socket, address string, read []byte, to *backend) {
	raw, err := client.SyscallConn()
	c := &clientConn{http1: h, client: client, raw: raw, fixed: to, address: address}
	c.secured, _ = client.(*secured)
	if err != nil || !h.add(c) {
		client.Close()
		return
	}
	c.run(read)
}

// run serves requests until the connection ends, is handed over, or is parked.
func (c *clientConn) run(read []byte) {
	x := newExchange(c, read)
	defer x.recycle()
	for {
		switch x.serveRequests(c.conns) {
		case closes:
			c.finish()
			return
		case speaksHTTP2:
			c.waiting.Store(false)
			c.handoff.give(c.client, c.address, append([]byte(nil), x.in...)) // x.in returns to the pool
			c.remove(c)
			return
		case staysIdle:
			c.parkedAt = time.Now()
			deadline := c.parkedAt.Add(c.front.limits.Idle)
			if err := c.parked.Wait(c.raw, deadline, c.resume); err == nil {
				return // resume continues in another goroutine
			}
			// If the host lacks the resources for parking, this goroutine goes on waiting. If the connection is
			// closed instead, the next read fails, too.
			x.unparked += parkAfter
			if x.unparked >= c.front.limits.Idle {
				c.finish()
				return
			}
		}
	}
}

// resume continues with a parked connection.
func (c *clientConn) resume(hasTimedOut bool) {
	if hasTimedOut {
		c.finish()
		return
	}
	c.isBusy = time.Since(c.parkedAt) < parkAfter
	c.run(nil)
}

// finish ends a connection that isn't parked.
func (c *clientConn) finish() {
	c.client.Close()
	c.remove(c)
}

// interrupt closes the connection from outside. Whoever serves it then finishes it.
func (c *clientConn) interrupt() {
	c.client.Close()
	c.parked.Wake()
}

// markWaiting records that the connection waits for a request. It reports whether it may continue.
func (c *clientConn) markWaiting() bool {
	// http1.end sets ended and then reads waiting. With the opposite order here, at least one side sees the other.
	c.waiting.Store(true)
	return !c.ended.Load()
}
