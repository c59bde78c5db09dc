package pump

import (
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/transparent"
)

// ConnectTimeout is how long a server may take to accept a connection.
const ConnectTimeout = 2 * time.Second

// dial is the state of a pair whose server isn't connected yet.
type dial struct {
	Route
	client Client
	first  []byte // the header, and then what was read from the client
}

// connect starts to connect to the server.
func (p *pair) connect() {
	d := p.dial
	// What the client has already sent can travel with the last packet of the handshake, see open.
	n, err := receive(p.client.fd, p.loop.buffer)
	if unlessBusy(err) != nil {
		p.close()
		return
	}
	d.first = slices.Concat(d.Header, p.loop.buffer[:n])
	p.since = time.Now()
	p.young = p.loop.young.PushBack(p)
	p.loop.ageIn(ConnectTimeout)
	if p.server.fd, err = open(d.Source, d.Server, len(d.first) > 0); err != nil {
		p.divert(err)
		return
	}
	p.finishConnect() // within a host, the handshake is usually complete by now
}

// open returns a socket that is connecting, or -1. eager says that something is sent as soon as it is connected. That
// packet then also completes the handshake, as with HAProxy's "option tcp-smart-connect".
func open(from netip.Addr, to netip.AddrPort, eager bool) (fd int, err error) {
	if fd, err = newSocket(to.Addr()); err != nil {
		return -1, os.NewSyscallError("socket", err)
	}
	if from.IsValid() {
		if err := transparent.Bind(fd, from); err != nil {
			closeFD(fd)
			return -1, err
		}
	}
	setOption(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1)
	if eager {
		setOption(fd, unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
	}
	err = connect(fd, to)
	// If nothing listens on a port of this host, the kernel may choose that port and connect the socket to itself.
	if err == nil && localAddress(fd) == to {
		err = unix.ECONNREFUSED
	}
	if err != nil {
		closeFD(fd)
		return -1, os.NewSyscallError("connect", err)
	}
	return fd, nil
}

// finishConnect sends the first bytes if the server is connected. Even without any, send(2) reports how connecting has
// ended.
func (p *pair) finishConnect() {
	d := p.dial
	n, err := send(p.server.fd, d.first, 0)
	if err == unix.EAGAIN {
		err = p.loop.want(&p.server.watch, unix.EPOLLOUT)
		if err == nil {
			return // it is still connecting, and side.ready calls this again
		}
	}
	if err != nil {
		p.divert(os.NewSyscallError("connect", err))
		return
	}
	if len(d.first) > 0 { // open has delayed acknowledgments, for which a server with Nagle's algorithm would wait
		setOption(p.server.fd, unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1)
	}
	p.dial = nil
	if n < len(d.first) {
		p.server.rest = d.first[n:]
	}
	d.Call.Connected()
	p.tap = d.Tap
	if read := d.first[len(d.Header):]; len(read) > 0 {
		p.client.showTap(read, len(read))
	}
	p.watch()
}

// divert gives up on the server. The client isn't in the epoll instance yet.
func (p *pair) divert(why error) {
	p.leave()
	closeFD(p.server.fd)
	p.loop.pairs.Add(-1)
	d := p.dial
	d.Call.Divert(newConn(d.client), d.first[len(d.Header):], why)
}

// ageIn makes the loop run age after a time, unless it is already going to.
func (l *loop) ageIn(d time.Duration) {
	if l.aging != nil {
		return
	}
	l.aging = time.AfterFunc(d, func() {
		l.do(func() {
			l.aging = nil
			l.age()
		})
	})
}

// age handles the pairs that have become older than ConnectTimeout. Only then do they get keep-alives, which saves
// short connections eight system calls.
func (l *loop) age() {
	for l.young.Len() > 0 {
		p := l.young.Front().Value.(*pair)
		if left := ConnectTimeout - time.Since(p.since); left > 0 {
			l.ageIn(left)
			return
		}
		l.young.Remove(p.young)
		p.young = nil
		if p.dial != nil {
			p.divert(os.ErrDeadlineExceeded)
			continue
		}
		keepAlive(p.client.fd)
		keepAlive(p.server.fd)
	}
}
