package cli

import (
	"errors"
	"io"
	"net"
	"strings"
	"syscall"
	"testing"

	"orch/cmd/e2e"
)

// A forwarded connection behaves like a direct one.
func TestPortForward(t *testing.T) {
	c := e2e.NewLocal(t)
	c.Start()
	c.Orch("run", c.Write("s.star", `stack("s", services = [service("a", runtime = "process",
    command = ["sleep", "1000"], stop_grace = "1s", update = rollout(monitor = "0s"))])`))
	l, err := net.Listen("tcp", "127.0.0.1:0") // processes share the host's network
	e2e.Must(t, err)
	defer l.Close()
	go func() { // ends with the listener
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				all, _ := io.ReadAll(conn)
				_, _ = conn.Write(all)
				conn.Close()
			}()
		}
	}()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	address, stop := c.Forward("s/a", "0:"+port)
	all := strings.Repeat("0123456789abcdef", 500_000)
	conn := e2e.Dial(t, address)
	_, err = io.WriteString(conn, all)
	e2e.Must(t, err)
	e2e.Must(t, conn.CloseWrite())
	if got, err := io.ReadAll(conn); err != nil || string(got) != all {
		t.Errorf("got %d bytes of %d, %v", len(got), len(all), err)
	}
	l.Close()
	refused, err := net.Dial("tcp", address)
	if err == nil { // else it was reset even earlier
		_, err = io.ReadAll(refused)
		refused.Close()
	}
	if !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a port that refuses connections: %v", err)
	}
	stop()
}
