package dataplane

import (
	"net"
	"testing"

	"orch/internal/testneed"
)

// A ping fails if its socket can't be set up.
func TestPingOnAClosedSocket(t *testing.T) {
	c, err := net.DialIP("ip4:icmp", nil, &net.IPAddr{IP: net.IPv4(127, 0, 0, 1)})
	testneed.That(t, "the right to open an ICMP socket", err)
	c.Close()
	if took, err := ping(t.Context(), c, 0); err == nil {
		t.Errorf("it succeeded after %s", took)
	}
}
