package sockets

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"orch/internal/unixsocket"
)

// A busy proxy may be at its limit of open files when its successor asks for the sockets.
func TestHandoverNeedsNoFreeDescriptor(t *testing.T) {
	var one, two Set
	published, err := one.Listen(t.Context(), "tcp", "127.0.0.1:0", false)
	require.NoError(t, err)
	defer published.Close()
	dir := t.TempDir()
	l, err := unixsocket.Listen("unixpacket", dir, "give")
	require.NoError(t, err)
	defer l.Close()
	taker, err := unixsocket.Dial(t.Context(), "unixpacket", dir, "give")
	require.NoError(t, err)
	defer taker.Close()
	giver, err := l.Accept()
	require.NoError(t, err)

	lowestFree, err := syscall.Open(os.DevNull, syscall.O_RDONLY, 0)
	require.NoError(t, err)
	require.NoError(t, syscall.Close(lowestFree))
	var usual syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &usual))
	exhausted := syscall.Rlimit{Cur: uint64(lowestFree), Max: usual.Max}
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &exhausted))
	err = one.Give(giver.(*net.UnixConn))
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &usual))
	require.NoError(t, err)
	giver.Close()

	require.NoError(t, two.Take(taker.(*net.UnixConn)))
	defer two.Settle()
	require.Len(t, two.inherited, 1)
}
