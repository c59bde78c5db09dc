//go:build linux

package tunnel

import (
	"context"
	"errors"
	"net"
	"strconv"

	"golang.org/x/sys/unix"

	"orch/internal/thread"
)

// connect connects a tunnel with a port of a task.
func (n *Node) connect(ctx context.Context, conn *Conn, id string, port uint32) error {
	address, namespace, err := n.Tasks.Address(id)
	if err != nil {
		return err
	}
	c, err := dial(ctx, address, namespace, strconv.Itoa(int(port)))
	switch reason, isErrno := errors.AsType[unix.Errno](err); {
	case isErrno:
		return reason // the address means nothing to an operator
	case err != nil:
		return err
	}
	defer context.AfterFunc(ctx, func() { c.Close() })()
	if Splice(conn, c) != nil {
		return errors.New("the connection was reset")
	}
	return nil
}

// dial connects to a port of a task. A program that only listens on 127.0.0.1 of its own network namespace is reached
// from there.
func dial(ctx context.Context, address, namespace, port string) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	connect := func(address string) (*net.TCPConn, error) {
		c, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(address, port))
		if err != nil {
			return nil, err
		}
		return c.(*net.TCPConn), nil
	}
	c, err := connect(address)
	if !errors.Is(err, unix.ECONNREFUSED) || namespace == "" {
		return c, err
	}
	loopbackErr := thread.Run(func() (err error) {
		if err := thread.Join(namespace); err != nil {
			return err
		}
		c, err = connect("127.0.0.1")
		return err
	})
	if loopbackErr != nil {
		return nil, err // the first error is about the address that other clients use
	}
	return c, nil
}
