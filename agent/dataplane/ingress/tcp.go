package ingress

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/dataplane/ledger"
	"orch/agent/dataplane/pump"
	"orch/agent/dataplane/transparent"
	"orch/engine/api"
)

// With protocol "tcp", the pump's event loops accept a client, connect it to a task on this node and forward its bytes.
// Only a client that has to wait, be retried, go through a relay or end with a role gets a goroutine.

// serveTCP serves until ctx ends or the listener fails. Connections continue until conns ends.
func (f *frontend) serveTCP(ctx, conns context.Context, l *net.TCPListener) error {
	defer l.Close()
	return f.pump.Serve(ctx, l, func(client pump.Client) pump.Route { return f.routeTCP(conns, client) })
}

// routeTCP decides what becomes of a new connection. It runs in an event loop, so it must not block.
func (f *frontend) routeTCP(conns context.Context, client pump.Client) pump.Route {
	if !f.admits(client.From.Addr()) {
		return pump.Route{}
	}
	if f.isGateway != nil && f.isGateway(client.To().Addr()) { // in this order, as To costs a system call
		return pump.Route{}
	}
	f.work.Add(1)
	c := &tcpCall{ctx: conns, backend: f.backend, work: f.work, from: client.From, start: time.Now()}
	c.target = f.pick(&c.retries)
	c.visit = f.meter.Load().arrive()
	c.sniffer = &sniffer{call: c}
	r := pump.Route{Call: c, Tap: c.sniffer}
	needsGoroutine := c.target == nil || f.isRelayed(c.target) || f.forRole.Load()
	if needsGoroutine {
		return r // without a server, the pump calls Divert
	}
	// The pump handles neither host names nor IPv6 zones, so such targets are diverted, too.
	if at, err := netip.ParseAddrPort(c.target.Address); err == nil && at.Addr().Zone() == "" {
		r.Server = netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
		r.Source = f.sources.Local(client.From.Addr(), c.target)
		c.account.begin(f.backend, c.target)
		c.isPumpDialing = true
	}
	if f.sendsAddress() {
		r.Header = proxyHeader(net.TCPAddrFromAddrPort(client.From), net.TCPAddrFromAddrPort(client.To()))
	}
	return r
}

// tcpCall is a client's connection that is forwarded to a task as a whole. It counts in work until it has ended.
type tcpCall struct {
	ctx     context.Context
	backend *backend
	work    *sync.WaitGroup
	from    netip.AddrPort  // unset for a TLS connection that is passed through
	target  *api.Target     // that is reserved for it; nil: none
	start   time.Time       // when the client has arrived
	tenure  context.Context // of the target, see tenureOf
	visit   visit
	retries retryState
	account account
	sniffer *sniffer // nil for a TLS connection that is passed through

	isPumpDialing bool // the pump has yet to report the outcome of the first attempt
}

// Connected implements pump.Call.
func (c *tcpCall) Connected() {
	c.visit.dequeue()
	c.isPumpDialing = false
	c.account.countServed()
}

// Ended implements pump.Call.
func (c *tcpCall) Ended() {
	if c.isPumpDialing {
		c.account.withdraw()
	}
	if c.sniffer != nil {
		c.sniffer.close()
	}
	c.release()
	c.visit.end()
	c.work.Done()
}

func (c *tcpCall) release() {
	if c.target != nil {
		c.backend.release(c.target)
		c.target = nil
	}
}

// Divert implements pump.Call.
func (c *tcpCall) Divert(client *pump.Conn, read []byte, err error) {
	c.isPumpDialing = false
	if err != nil {
		c.account.countRefused()
		c.retries.addFailure(c.target, unreachable(c.target, err))
		c.release()
	}
	c.serveAfter(client, read)
}

// serveAfter serves a client in the background, from which some bytes may have been read already.
func (c *tcpCall) serveAfter(client net.Conn, read []byte) {
	go c.serve(client, net.TCPAddrFromAddrPort(c.from), func(task net.Conn) (err error) {
		if len(read) > 0 {
			c.sniffer.Read(pump.FromClient, read, len(read))
			_, err = task.Write(read)
		}
		return err
	})
}

// passThrough connects a client at an address to a task of a backend, and returns at once. start sends the task what
// was already read.
func (f *frontend) passThrough(
	ctx context.Context, to *backend, client net.Conn, from net.Addr, start func(net.Conn) error,
) {
	f.work.Add(1)
	c := &tcpCall{ctx: ctx, backend: to, work: f.work, start: time.Now(), visit: to.meter.Load().arrive()}
	go c.serve(client, from, start)
}

// serve connects the client to a task, and leaves both to the pump if it can take them.
func (c *tcpCall) serve(client net.Conn, from net.Addr, start func(task net.Conn) error) {
	joined := false
	isDiverted := false
	var read []byte // from a client that is diverted
	defer func() {
		if isDiverted {
			c.sniffer.Divert(client, read)
		} else {
			client.Close() // this is harmless after a join, as the pump has its own descriptors
		}
		if !joined {
			c.Ended()
		}
	}()
	defer context.AfterFunc(c.ctx, func() { client.Close() })()
	server := c.connect(addrPort(from).Addr())
	if server == nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(c.ctx, func() { server.Close() })()
	if c.tenure != nil { // the clients of a former primary, for example, have to notice and connect again
		defer context.AfterFunc(c.tenure, func() {
			resetOnClose(client)
			client.Close()
			server.Close()
		})()
	}
	if c.backend.sendsAddress() {
		if _, err := server.Write(proxyHeader(from, client.LocalAddr())); err != nil {
			return
		}
	}
	if start(server) != nil {
		return
	}
	var tap pump.Tap
	if c.sniffer != nil {
		tap = c.sniffer
	}
	if c.tenure == nil { // once the pump has a connection, it can't be closed when its task loses the role
		joined = c.backend.join(client, server, nil, nil, tap, c.Ended)
	}
	if !joined {
		read, isDiverted = copyBothWays(client, server, nil, nil, tap)
	}
}

// connect connects to the reserved target, or else to another one. It waits while none is in rotation.
func (c *tcpCall) connect(client netip.Addr) net.Conn {
	usualHold := holdTimeout
	if c.backend.forRole.Load() {
		usualHold = roleHold
	}
	ctx, cancel := context.WithDeadline(c.ctx, c.start.Add(c.backend.holdFor(usualHold)))
	defer cancel()
	for {
		if c.target == nil {
			c.target = c.backend.pickOrWait(ctx, &c.retries)
			if c.target == nil {
				if c.retries.lastFailure == nil {
					c.backend.countWithoutTask(c.ctx, c.start)
				} else if c.ctx.Err() == nil {
					c.account.countClientFailure(c.retries.lastFailure)
				}
				return nil
			}
		}
		c.account.begin(c.backend, c.target)
		c.tenure = c.backend.tenureOf(c.target)
		server, err := c.reach(onBehalfOf(ctx, client, c.target))
		if err == nil {
			c.account.countServed()
			c.visit.dequeue()
			return server
		}
		if ctx.Err() == nil {
			c.account.countRefused()
		} else {
			c.account.countAttempt(ledger.Withdrawn) // the hold has ended, so the task didn't get its full time
		}
		c.retries.addFailure(c.target, unreachable(c.target, err))
		c.release()
	}
}

// reach connects to the reserved target, and gives up when that loses its role.
func (c *tcpCall) reach(ctx context.Context) (net.Conn, error) {
	if c.tenure == nil {
		return c.backend.reach(ctx, c.target)
	}
	if err := c.tenure.Err(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.tenure, cancel)()
	return c.backend.reach(ctx, c.target)
}

// onBehalfOf returns the context for connecting a client to a target.
func onBehalfOf(ctx context.Context, client netip.Addr, t *api.Target) context.Context {
	if !t.Transparent {
		return ctx
	}
	return transparent.WithClient(ctx, client)
}

// splice copies in both directions until both have ended, and counts the bytes to each side.
func (b *backend) splice(client, server net.Conn, toClient, toServer *byteCounter) {
	ended := make(chan struct{})
	if b.join(client, server, toClient, toServer, nil, func() { close(ended) }) {
		<-ended
		return
	}
	copyBothWays(client, server, toClient, toServer, nil)
}

// join leaves two connections to the pump, and reports whether it has taken them. It only takes plain sockets.
func (b *backend) join(client, server net.Conn, toClient, toServer *byteCounter, tap pump.Tap, ended func()) bool {
	clientSocket := plainSocket(client)
	serverSocket := plainSocket(server)
	if clientSocket == nil || serverSocket == nil {
		return false
	}
	err := b.pump.Join(clientSocket, serverSocket, toClient.counter(), toServer.counter(), tap, ended)
	return err == nil
}

// plainSocket returns nil unless the bytes of a connection are those of a TCP socket.
func plainSocket(c net.Conn) pump.Socket {
	switch c := c.(type) {
	case *net.TCPConn:
		return c
	case *pump.Conn:
		return c
	}
	return nil
}

func (t *byteCounter) counter() *atomic.Int64 {
	if t == nil {
		return nil
	}
	return &t.Int64
}
