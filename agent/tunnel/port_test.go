//go:build linux

package tunnel

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/engine/api"
)

// local is the only task of a node, at 127.0.0.1.
type local struct{}

func (local) Enter(context.Context, string, *task.Command) (int, error)   { return 0, task.ErrEnded }
func (local) Console(context.Context, string, *task.Command) (int, error) { return 0, task.ErrEnded }

func (local) Attach(context.Context, string, *task.Command) (int, error) { return 0, task.ErrEnded }
func (local) Address(string) (address, namespace string, err error)      { return "127.0.0.1", "", nil }

// forwarded returns an operator's connection to a port, which serve answers, and the results of both sides.
func forwarded(t *testing.T, serve func(*net.TCPConn)) (operator *net.TCPConn, node, own chan error) {
	t.Helper()
	port, ours := listen(t), listen(t)
	go func() {
		if c, err := port.AcceptTCP(); err == nil {
			serve(c)
		}
	}()
	a, b, _ := pair(nil)
	node, own = make(chan error, 1), make(chan error, 1)
	go func() {
		n := &Node{Tasks: local{}}
		start := &api.TunnelStart{What: &api.TunnelStart_Port{Port: &api.TunnelPort{
			Port: uint32(port.Addr().(*net.TCPAddr).Port),
		}}}
		result := n.do(t.Context(), b, "web/app.1#1", start, newControls())
		_ = b.Send(&api.TunnelFrame{Kind: &api.TunnelFrame_Result{Result: result}})
		if result.Error != "" {
			node <- errors.New(result.Error)
		}
		close(node)
	}()
	go func() {
		if c, err := ours.AcceptTCP(); err == nil {
			own <- Splice(a, c)
		}
	}()
	c, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", ours.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c.(*net.TCPConn), node, own
}

func listen(t *testing.T) *net.TCPListener {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// Many protocols send a request, close that direction, and wait for the response.
func TestADirectionMayEndBeforeTheOther(t *testing.T) {
	all := strings.Repeat("0123456789abcdef", window/8)
	c, node, own := forwarded(t, func(c *net.TCPConn) {
		request, _ := io.ReadAll(c)
		_, _ = c.Write(request)
		c.Close()
	})
	if _, err := io.WriteString(c, all); err != nil {
		t.Fatal(err)
	}
	if err := c.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(c); err != nil || string(got) != all {
		t.Errorf("got %d bytes of %d, %v", len(got), len(all), err)
	}
	if a, b := <-node, <-own; a != nil || b != nil {
		t.Errorf("the node ended with %v, the operator with %v", a, b)
	}
}

// A response that was cut off must not look complete.
func TestAResetIsPassedOn(t *testing.T) {
	c, node, own := forwarded(t, func(c *net.TCPConn) {
		_, _ = io.ReadFull(c, make([]byte, 1))
		_ = c.SetLinger(0)
		c.Close()
	})
	if _, err := c.Write([]byte("x")); err != nil {
		t.Fatal(err)
	}
	if _, err := io.ReadAll(c); !errors.Is(err, unix.ECONNRESET) {
		t.Errorf("the operator's program read %v", err)
	}
	if a, b := <-node, <-own; a == nil || b == nil {
		t.Errorf("the node ended with %v, the operator with %v", a, b)
	}
}
