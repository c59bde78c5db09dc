package sockets

import (
	"net"
	"testing"

	"orch/internal/unixsocket"
)

// pair hands the sockets of one set over to another, as two processes would.
func pair(t *testing.T, from, to *Set) {
	t.Helper()
	dir := t.TempDir()
	l, err := unixsocket.Listen("unixpacket", dir, "give")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	given := make(chan error, 1)
	go func() {
		c, err := l.Accept()
		if err == nil {
			err = from.Give(c.(*net.UnixConn))
			c.Close()
		}
		given <- err
	}()
	c, err := unixsocket.Dial(t.Context(), "unixpacket", dir, "give")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := to.Take(c.(*net.UnixConn)); err != nil {
		t.Fatal(err)
	}
	if err := <-given; err != nil {
		t.Fatal(err)
	}
}

// A client that connected before the first process ends is accepted by the second.
func TestHandover(t *testing.T) {
	var one, two Set
	l, err := one.Listen(t.Context(), "tcp", "127.0.0.1:0", false)
	if err != nil {
		t.Fatal(err)
	}
	address := l.Addr().String()
	waiting, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer waiting.Close()
	pair(t, &one, &two)
	next, err := two.Listen(t.Context(), "tcp", address, false)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	l.Close()
	c, err := next.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.RemoteAddr().String() != waiting.LocalAddr().String() {
		t.Errorf("accepted %s, not %s", c.RemoteAddr(), waiting.LocalAddr())
	}
}

// There may be more sockets than a message holds, and some may be closed or not wanted.
func TestManySockets(t *testing.T) {
	var one, two Set
	var addresses []string
	for i := range 2*socketsPerMessage + 10 {
		c, err := one.ListenPacket(t.Context(), "udp", "127.0.0.1:0", i%2 == 0)
		if err != nil {
			t.Fatal(err)
		}
		addresses = append(addresses, c.LocalAddr().String())
		if i < 5 {
			c.Close()
		} else {
			t.Cleanup(func() { c.Close() })
		}
	}
	pair(t, &one, &two)
	if len(two.inherited) != len(addresses)-5 {
		t.Fatalf("%d sockets came, of %d", len(two.inherited), len(addresses)-5)
	}
	last := addresses[len(addresses)-1]
	c, err := two.ListenPacket(t.Context(), "udp", last, false) // the port is taken, but its socket was inherited
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	two.Settle()
	if _, err := two.ListenPacket(t.Context(), "udp", addresses[10], false); err == nil {
		t.Error("a socket closed by Settle is still inherited")
	}
}

func TestNilSet(t *testing.T) {
	var s *Set
	l, err := s.Listen(t.Context(), "tcp", "127.0.0.1:0", true)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}
