package ingress

import (
	"bufio"
	"context"
	"io"
	"net"
	"sync"
	"time"

	"orch/engine/api"
)

const (
	maxIdlePerTask = 256 // connections that are kept for later requests
	// poolIdleTimeout is how long an idle connection to a task is kept. It is short because a connection through a
	// relay is an open stream on the other node, whose retired proxy process can't exit until that is closed.
	poolIdleTimeout = 30 * time.Second
	// maxIdleForUnsafe is how long a connection may have been idle to be used for a request that can't be
	// sent twice: the task may close an older one at the same moment.
	maxIdleForUnsafe = time.Second

	// smallHead is the initial size in bytes of the buffer for a response's head. A body that also fits needs no read
	// and no write of its own.
	smallHead = 8 << 10
)

// pool keeps idle connections to tasks for later requests. It is safe for concurrent use.
type pool struct {
	dial func(context.Context, *api.Target) (net.Conn, error)

	mu     sync.Mutex
	idle   map[taskPort][]*upstream // the most recently used one is last
	sweep  *time.Timer
	closed bool
}

// taskPort is a port of a task.
type taskPort struct {
	task string
	port uint32
	tls  *taskTLS // nil: it is reached without TLS
}

func portOf(t *api.Target, s *taskTLS) taskPort { return taskPort{t.TaskId, t.Port, s} }

// upstream is a connection to a task, used by one request at a time.
type upstream struct {
	net.Conn
	in     *bufio.Reader
	peek   *peek      // nil: the connection is through a relay, or uses TLS
	direct *rawSocket // nil if peek is
	taskPort
	since time.Time // when it became idle
	until time.Time // when the task may close it; zero: unknown
}

// open connects to a task.
func (p *pool) open(ctx context.Context, target *api.Target, s *taskTLS) (*upstream, error) {
	c, err := p.dial(ctx, target)
	if err == nil && s != nil {
		c, err = s.http1(ctx, c)
	}
	if err != nil {
		return nil, err
	}
	u := &upstream{Conn: c, taskPort: portOf(target, s)}
	if tcp, ok := c.(*net.TCPConn); ok {
		u.peek = newPeek(tcp)
		u.direct = newRawSocket(u.peek.raw)
	}
	u.newBuffer()
	return u, nil
}

// newBuffer gives the connection an empty read buffer of the initial size.
func (u *upstream) newBuffer() {
	var from io.Reader = u.Conn
	if u.direct != nil {
		from = u.direct
	}
	u.in = bufio.NewReaderSize(from, smallHead)
}

// grow doubles the read buffer, and keeps its content.
func (u *upstream) grow() {
	had, _ := u.in.Peek(u.in.Buffered())
	rest := append([]byte(nil), had...)
	u.in = bufio.NewReaderSize(&prefixedConn{Conn: u.Conn, read: rest}, 2*u.in.Size())
}

// isQuiet reports whether there is nothing to read from the task. Anything else would be taken for
// the response to the next request.
func (u *upstream) isQuiet() bool {
	if u.in.Buffered() > 0 {
		return false
	}
	if u.peek != nil {
		return !u.peek.isReadable()
	}
	c, ok := u.Conn.(interface{ Quiet() bool }) // a relay's stream, or a taskConn
	return ok && c.Quiet()
}

// take returns the most recently used connection to a task's port, or nil if none can be used. safe
// means that the request may be sent twice.
func (p *pool) take(to taskPort, safe bool) *upstream {
	for {
		u := p.candidate(to, safe)
		if u == nil || u.isQuiet() {
			return u
		}
		u.Close()
	}
}

// candidate is take, except that the caller has to check whether the connection is quiet.
func (p *pool) candidate(to taskPort, safe bool) *upstream {
	for {
		u := p.popNewest(to)
		if u == nil {
			return nil
		}
		now := time.Now()
		hasExpired := !u.until.IsZero() && now.After(u.until)
		if !hasExpired && (safe || now.Sub(u.since) < maxIdleForUnsafe) {
			return u
		}
		u.Close()
	}
}

func (p *pool) popNewest(to taskPort) *upstream {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := p.idle[to]
	if len(all) == 0 {
		return nil
	}
	u := all[len(all)-1]
	all[len(all)-1] = nil
	p.idle[to] = all[:len(all)-1]
	return u
}

// put keeps a connection for later requests. keepAlive is how long the task keeps it; 0 if unknown.
func (p *pool) put(u *upstream, keepAlive time.Duration) {
	if u.in.Buffered() > 0 { // the task has sent more than its response; take notices what arrives later
		u.Close()
		return
	}
	// A relay's stream only watches for data or its end from the first time that it is asked. Without this call, take
	// would find it quiet long after the task has closed it, and a request that can't be sent twice would fail.
	if u.peek == nil && !u.isQuiet() {
		u.Close()
		return
	}
	if u.in.Size() > smallHead {
		u.newBuffer() // an idle connection doesn't keep the buffer of one large head
	}
	u.since, u.until = time.Now(), time.Time{}
	if keepAlive > 0 {
		u.until = u.since.Add(keepAlive * 3 / 4) // with a margin, so that no request arrives just as the task closes it
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[u.taskPort]) >= maxIdlePerTask {
		u.Close()
		return
	}
	if p.idle == nil {
		p.idle = map[taskPort][]*upstream{}
	}
	p.idle[u.taskPort] = append(p.idle[u.taskPort], u)
	if p.sweep == nil {
		p.sweep = time.AfterFunc(poolIdleTimeout, p.closeExpired)
	}
}

// closeExpired closes connections that were idle for poolIdleTimeout.
func (p *pool) closeExpired() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	for to, all := range p.idle {
		recent := all[:0]
		for _, u := range all {
			if time.Since(u.since) >= poolIdleTimeout {
				u.Close()
			} else {
				recent = append(recent, u)
			}
		}
		clear(all[len(recent):]) // lets the closed connections be collected
		p.idle[to] = recent
		if len(p.idle[to]) == 0 {
			delete(p.idle, to)
		}
	}
	p.sweep.Reset(poolIdleTimeout)
}

// close closes the idle connections, and all that are put back later.
func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.sweep != nil {
		p.sweep.Stop()
	}
	for _, all := range p.idle {
		for _, u := range all {
			u.Close()
		}
	}
	p.idle = nil
}
