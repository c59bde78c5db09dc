package sockets_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"

	"orch/agent/dataplane/sockets"
	"orch/internal/testneed"
)

func TestHolder(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c, err := net.ListenPacket("udp", "[::1]:0")
	testneed.Machine(t, "the address ::1", err == nil)
	defer c.Close()
	me := fmt.Sprintf("(pid %d)", os.Getpid())
	port := uint32(l.Addr().(*net.TCPAddr).Port)
	if got := sockets.Holder("tcp", "", port); !strings.HasSuffix(got, me) {
		t.Errorf("tcp: %q, want %s", got, me)
	}
	if got := sockets.Holder("udp", "::1", uint32(c.LocalAddr().(*net.UDPAddr).Port)); !strings.HasSuffix(got, me) {
		t.Errorf("udp: %q, want %s", got, me)
	}
	if got := sockets.Holder("tcp", "127.0.0.2", port); got != "" {
		t.Errorf("another address: %q", got)
	}
	l.Close()
	if got := sockets.Holder("tcp", "127.0.0.1", port); got != "" {
		t.Errorf("a port that is free: %q", got)
	}
}
