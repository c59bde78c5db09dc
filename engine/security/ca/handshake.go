package ca

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// After an overload, a port's queue is full of connections whose clients have timed out, each with an unread
// ClientHello. A server that computes a handshake for each of them is too late for the clients that still wait: those
// time out as well, retry, and the overload never ends.

const (
	// maxHandshakes is the number of concurrent handshakes, so that the first of many complete in time.
	maxHandshakes = 64
	// maxTurn is how long a handshake may block others: a stalled client doesn't need the processor.
	maxTurn = 100 * time.Millisecond
)

var errGone = errors.New("the client closed the connection before its handshake")

// handshakes is a semaphore with one value per running handshake.
type handshakes chan struct{}

// admit is for tls.Config.GetConfigForClient, which is called after the ClientHello and before the expensive part.
func (h handshakes) admit(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if err := h.enter(hello.Context()); err != nil {
		return nil, err
	}
	if isClosedByPeer(hello.Conn) {
		return nil, errGone
	}
	return nil, nil // no change of the configuration
}

// enter waits for a turn, which ends with the handshake's ctx or after maxTurn.
func (h handshakes) enter(ctx context.Context) error {
	select {
	case h <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	turn, cancel := context.WithTimeout(ctx, maxTurn)
	context.AfterFunc(turn, func() {
		cancel()
		<-h
	})
	return nil
}

// isClosedByPeer reports whether the peer of a TCP connection has closed it.
func isClosedByPeer(c net.Conn) bool {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true // the connection is unusable anyway
	}
	closed := false
	err = raw.Control(func(fd uintptr) {
		poll := []unix.PollFd{{Fd: int32(fd), Events: peerClosed}}
		n, err := unix.Poll(poll, 0)
		closed = err == nil && n > 0
	})
	return err != nil || closed
}
