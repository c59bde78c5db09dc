package pump

import (
	"errors"
	"net"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Listener accepts connections for goroutines to serve, with one system call each, where package net needs eight. It is
// for protocols in which the client speaks first. Only one goroutine may call Accept at a time.
type Listener struct {
	net.Listener
	file    *os.File // the same socket: package net doesn't let others wait for a listener
	raw     syscall.RawConn
	options []option
	// Connections inherit the options from a TCP listener, except those that were in its queue before it got them.
	passesOn bool // the listener has all options
	drained  bool // its queue has been empty since then
}

type option struct{ level, name, value int }

// NewListener takes over l, also if it fails. Its connections get the options that package net sets, and the kernel
// closes one whose client leaves data unread or unacknowledged for the time unread (TCP_USER_TIMEOUT in tcp(7)).
func NewListener(l *net.TCPListener, unread time.Duration) (*Listener, error) {
	file, err := l.File()
	if err != nil {
		l.Close()
		return nil, err
	}
	a := &Listener{Listener: l, file: file, options: append([]option{
		{unix.IPPROTO_TCP, unix.TCP_NODELAY, 1}, {unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(unread.Milliseconds())},
	}, keepAlives...)}
	a.raw, _ = file.SyscallConn()        // only fails for a nil file
	_ = a.raw.Control(func(fd uintptr) { // only fails for a closed one
		// Most connections then never have to wait. A silent client is accepted after a second.
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, 1)
		protocol, _ := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_PROTOCOL)
		a.passesOn = protocol == unix.IPPROTO_TCP && setOptions(int(fd), a.options) // Multipath TCP lacks some
	})
	return a, nil
}

// Accept implements net.Listener. It returns a *Conn.
func (l *Listener) Accept() (net.Conn, error) {
	c := &Conn{}
	var err error
	closed := l.raw.Read(func(fd uintptr) bool {
		for {
			c.fd, c.from, err = accept(int(fd))
			switch err {
			case unix.EINTR, unix.ECONNABORTED:
				continue // the listener is fine, and more clients may be waiting
			case unix.EAGAIN:
				l.drained = true
				return false // wait in Go's poller
			}
			return true
		}
	})
	switch {
	case closed != nil:
		return nil, closed
	case err != nil:
		return nil, os.NewSyscallError("accept4", err)
	case !l.passesOn || !l.drained:
		setOptions(c.fd, l.options)
	}
	return c, nil
}

// Close implements net.Listener.
func (l *Listener) Close() error { return errors.Join(l.file.Close(), l.Listener.Close()) }
