package ingress

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
)

// scarce is a listener of a host that is out of file descriptors for a while.
type scarce struct {
	net.Listener
	left int
	conn net.Conn
}

func (s *scarce) Accept() (net.Conn, error) {
	if s.left--; s.left >= 0 {
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	if s.conn == nil {
		return nil, net.ErrClosed
	}
	c := s.conn
	s.conn = nil
	return c, nil
}

// A published port survives a lack of file descriptors; what connects meanwhile waits.
func TestAcceptWithoutDescriptors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		defer here.Close()
		l := gatedListener{&scarce{left: 3, conn: there}, t.Context(), &frontend{}}
		if c, err := l.Accept(); c != there {
			t.Errorf("%v, %v", c, err)
		}
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("closed: %v", err)
		}
	})
}
