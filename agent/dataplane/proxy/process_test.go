package proxy

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/ingress"
	"orch/agent/dataplane/relay"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
)

// breakListener makes accepting on a port of this process fail for good.
func breakListener(t *testing.T, port uint32) {
	t.Helper()
	for fd := 3; fd < 1000; fd++ {
		at, err := unix.Getsockname(fd)
		if err != nil {
			continue
		}
		accepts, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN)
		if a, ok := at.(*unix.SockaddrInet6); ok && uint32(a.Port) == port && accepts == 1 {
			if err := unix.Shutdown(fd, unix.SHUT_RDWR); err != nil {
				t.Fatal(err)
			}
			return
		}
	}
	t.Fatalf("nothing listens on %d", port)
}

// The relay listens again on its port after a failure: other nodes know that port.
func TestRelayFails(t *testing.T) {
	p := &process{ctx: t.Context(), wallet: nobody{}, log: slog.New(&hub{}), sockets: &sockets.Set{}}
	p.ports = &ingress.Publisher{}
	p.relay = &relay.Server{TLS: &tls.Config{Certificates: make([]tls.Certificate, 1)}, Logger: p.log}
	port, err := p.admit(&api.Admission{Port: free(t)})
	if err != nil {
		t.Fatal(err)
	}
	breakListener(t, port)
	eventually(t, "it doesn't listen again", func() bool {
		c, err := net.Dial("tcp", at(port))
		if err == nil {
			c.Close()
		}
		return err == nil
	})
}

// On a busy host, the agent may give up on a process and start another one. If both served, each would get only some
// of the changes.
func TestANumberHasOneProcess(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	started, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- serve(ctx, nobody{}, dir, 1, 0, func() bool { close(started); return true }) }()
	<-started

	late, stop := context.WithCancel(ctx)
	defer stop()
	require.ErrorIs(t, serve(late, nobody{}, dir, 1, 0, func() bool { stop(); return true }), errClaimed)
	first := dial(dir, 1)
	defer first.close()
	require.NotZero(t, first.owner(ctx))
	cancel()
	require.NoError(t, <-ended)
}

func TestAProcessEndsIfNoAgentAwaitsIt(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.ErrorIs(t, serve(ctx, nobody{}, dir, 1, 0, func() bool { return false }), errAbandoned)
	require.NoFileExists(t, filepath.Join(dir, requestSocket(1)))
}

func TestAProcessThatHangsAtItsStartBlocksNoOther(t *testing.T) {
	c := &Proxy{Dir: t.TempDir()}
	lock, err := claim(c.Dir, 1)
	require.NoError(t, err)
	defer lock.Close()
	number, err := c.nextNumber()
	require.NoError(t, err)
	require.Equal(t, 2, number)
}
