package agent

import (
	"context"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/agent/task"
	"orch/agent/usage"
	"orch/engine/api"
)

func TestAPortThatTimesOutIsNotOpen(t *testing.T) {
	reader, err := usage.New()
	require.NoError(t, err)
	a := &Agent{usage: reader}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	// With a backlog of 0, the kernel queues one connection, and ignores further ones.
	raw, err := l.(*net.TCPListener).SyscallConn()
	require.NoError(t, err)
	require.NoError(t, raw.Control(func(fd uintptr) { require.NoError(t, syscall.Listen(int(fd), 0)) }))
	check := func(ctx context.Context) (texts []string) {
		ports := []*api.Target{{TaskId: "s/web.1#1", Port: 80, Address: l.Addr().String()}}
		for _, s := range a.closedPorts(ctx, ports, []task.Processes{{PID: os.Getpid(), Reaper: os.Getpid()}}) {
			texts = append(texts, s.Text)
		}
		return texts
	}
	require.Empty(t, check(t.Context()))
	require.Equal(t, []string{portTimesOut}, check(t.Context()))

	expired, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	require.Empty(t, check(expired), "the caller's deadline says nothing about the port")

	l.Close()
	require.Equal(t, []string{""}, check(t.Context()), "it refuses")
}
