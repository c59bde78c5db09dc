package ingress

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// peek reports, without waiting, whether a socket is readable: it has unread bytes, or its other
// end has closed it. Only one goroutine may use it at a time.
type peek struct {
	raw   syscall.RawConn
	polls [1]unix.PollFd
	ready bool
	poll  func(fd uintptr) // sets ready; it is created once, as a closure for each call would be allocated
}

func newPeek(c *net.TCPConn) *peek {
	p := &peek{}
	p.raw, _ = c.SyscallConn() // only fails for a nil connection
	p.poll = func(fd uintptr) {
		p.polls[0] = unix.PollFd{Fd: int32(fd), Events: unix.POLLIN | unix.POLLRDHUP}
		n, err := unix.Poll(p.polls[:], 0)
		p.ready = n != 0 && err != unix.EINTR // another error counts too, so that the socket isn't reused
	}
	return p
}

func (p *peek) isReadable() bool {
	return p.raw.Control(p.poll) != nil || p.ready
}

// hasHungUp reports whether a client has closed its connection, without consuming what it sent.
func hasHungUp(c socket) bool {
	raw, err := c.SyscallConn()
	if err != nil {
		return true
	}
	over := false
	if _, encrypted := c.(*secured); encrypted {
		// A TLS client sends an alert before it closes. Peeking would find that data instead of the end.
		err = raw.Control(func(fd uintptr) {
			polls := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
			n, _ := unix.Poll(polls, 0)
			over = n > 0
		})
		return err != nil || over
	}
	err = raw.Control(func(fd uintptr) {
		n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		isEOF := err == nil && n == 0
		isBroken := err != nil && err != unix.EAGAIN && err != unix.EINTR
		over = isEOF || isBroken
	})
	return err != nil || over
}
