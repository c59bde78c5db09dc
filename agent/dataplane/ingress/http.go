package ingress

import (
	"context"
	"net"
	"sync"
	"time"
)

// With protocol "http", requests are balanced instead of connections: a client's connection
// outlives any task, and a request that no task has seen goes to another one. Our own code
// serves HTTP/1 (http1.go), so that bytes are forwarded unchanged and requests are cheap;
// net/http serves HTTP/2 (http2.go). Both use forward.go to choose a task. Tasks
// that only speak HTTP/1 are always reached by http1.go, also for clients that speak HTTP/2.

const (
	idleTimeout = 5 * time.Minute
	maxHeader   = 64 << 10
)

// serveHTTP serves until ctx ends. Requests in flight continue until conns ends.
func (f *frontend) serveHTTP(ctx, conns context.Context, l net.Listener) {
	idle := &pool{dial: f.reach}
	copies := newMirror(idle)
	f.auth = newAuthClient(f.certificates)
	defer f.auth.close()
	two := newHTTP2(f, l, newTranslator(conns, f, copies))
	one := newHTTP1(conns, f, copies)
	one.handoff = two.handoff
	closeListener := sync.OnceFunc(func() { l.Close() }) // so that a second call waits for the first
	stop := context.AfterFunc(ctx, closeListener)
	one.serve(conns, l) // until ctx ends, or the listener fails
	stop()
	closeListener()
	if ctx.Err() != nil { // otherwise the listener has failed, and the port is opened again
		f.markReleased()
	}
	// HTTP/1 ends first, as it may still hand connections over to HTTP/2. Both use the mirror and the pool.
	one.end() // returns with the last request, or with conns
	two.end(conns)
	copies.close()
	idle.close()
}
