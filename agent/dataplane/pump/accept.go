package pump

import (
	"context"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// acceptPause is the pause after the host had no resources for a connection.
	acceptPause = 50 * time.Millisecond
	// acceptAtOnce is how many connections of one listener are accepted in one round.
	acceptAtOnce = 32
)

// Client is a connection that has been accepted.
type Client struct {
	From netip.AddrPort
	fd   int
}

// To returns the address that the client has connected to, or the zero value if it isn't known.
func (c Client) To() netip.AddrPort { return localAddress(c.fd) }

// Route says what becomes of a client. The zero value closes its connection.
type Route struct {
	// Server is the address to connect to. Without one, the client is diverted.
	Server netip.AddrPort
	// Source, if it is valid, is the IPv4 address to connect from; see package transparent.
	Source netip.Addr
	// Header is sent to the server before the client's bytes.
	Header []byte
	Call   Call
	// Tap, unless it is nil, sees the bytes once the server is connected.
	Tap Tap
}

// Call learns what happens to a client. Its methods run in a loop, so they must not block. The last call is one of
// Divert and Ended.
type Call interface {
	// Connected is called when the server has accepted the connection.
	Connected()
	// Divert hands over the client's connection, and the bytes that were read from it. err says why the server
	// couldn't be reached, which has then seen nothing; it is nil if the route has no server.
	Divert(c *Conn, read []byte, err error)
	// Ended is called when both connections are closed.
	Ended()
}

// Serve accepts connections from a TCP listener until ctx ends, and then returns nil, or until the listener fails. The
// listener must stay open meanwhile. Its connections outlive Serve. While the host is out of file descriptors or
// memory, new ones wait in its queue. route runs in a loop, so it must not block.
func (p *Pump) Serve(ctx context.Context, socket syscall.Conn, route func(Client) Route) error {
	if err := p.Start(); err != nil {
		return err
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	// The listener counts as one pair of its loop, which spreads listeners over the loops, too.
	l := p.reserve(nil)
	defer l.pairs.Add(-1)
	a := &acceptor{pump: p, loop: l, route: route, result: make(chan error, 1)}
	// Control keeps the descriptor valid, so the function waits for as long as the loop uses it.
	closed := raw.Control(func(fd uintptr) {
		a.watch = watch{fd: int(fd), handler: a}
		if !l.do(a.listen) {
			err = net.ErrClosed
			return
		}
		defer context.AfterFunc(ctx, func() { l.do(func() { a.end(nil) }) })()
		err = <-a.result
	})
	if closed != nil {
		return closed
	}
	return err
}

// acceptor is a listening socket. One loop accepts its connections, and spreads them over all loops.
type acceptor struct {
	watch
	pump     *Pump
	loop     *loop
	route    func(Client) Route
	hasEnded bool
	result   chan error
}

func (a *acceptor) listen() {
	if a.hasEnded {
		return
	}
	if err := a.loop.want(&a.watch, unix.EPOLLIN); err != nil {
		a.end(err)
	}
}

func (a *acceptor) end(err error) {
	if a.hasEnded {
		return
	}
	a.hasEnded = true
	_ = a.loop.want(&a.watch, 0) // closing wouldn't do that while another process has the socket
	a.loop.forget(&a.watch)
	a.result <- err
}

func (a *acceptor) abort() { a.end(net.ErrClosed) }

func (a *acceptor) ready(uint32) {
	for range acceptAtOnce {
		fd, from, err := accept(a.fd)
		switch err {
		case nil:
			a.accepted(Client{from, fd})
		case unix.EINTR, unix.ECONNABORTED:
			continue // the listener is fine, and more clients may be waiting
		case unix.EAGAIN:
			return
		case unix.EMFILE, unix.ENFILE, unix.ENOBUFS, unix.ENOMEM:
			// The connection stays in the queue, so the loop would spin unless it ignores the listener for a while.
			_ = a.loop.want(&a.watch, 0)
			time.AfterFunc(acceptPause, func() { a.loop.do(a.listen) })
			return
		default:
			a.end(os.NewSyscallError("accept4", err))
			return
		}
	}
}

func (a *acceptor) accepted(c Client) {
	r := a.route(c)
	if r.Call == nil {
		closeFD(c.fd)
		return
	}
	setOption(c.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if !r.Server.IsValid() {
		r.Call.Divert(newConn(c), nil, nil)
		return
	}
	l := a.pump.reserve(a.loop)
	p := newPair(l, c.fd, -1, r.Call.Ended)
	p.dial = &dial{Route: r, client: c}
	if l == a.loop {
		p.connect()
	} else if !l.do(p.connect) {
		p.discard() // the pump is closing
	}
}
