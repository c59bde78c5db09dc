package vip

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/testneed"
)

// Idle connections to one task are reset, whatever the family of their sockets, and all others stay.
func TestReset(t *testing.T) {
	n := newNamespace(t, "10.1.0.11", "10.1.0.12")
	virtuals := []*api.Virtual{{Address: "10.1.0.2", Targets: []string{"10.1.0.11", "10.1.0.12"}}}
	a := &Addresses{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	a.Virtual([]*api.Namespace{{Task: "t", Path: n.path, Virtuals: virtuals}})
	inside := func(do func() error) {
		t.Helper()
		var err error
		n.do(func() { err = do() })
		testneed.Machine(t, fmt.Sprint("a kernel that supports it: ", err), !errors.Is(err, errors.ErrUnsupported))
		if err != nil {
			t.Fatal(err)
		}
	}
	var l net.Listener
	inside(func() (err error) { l, err = net.Listen("tcp4", ":80"); return err })
	defer l.Close()
	n.do(func() {
		if !hasNeverConnected() {
			t.Error("a namespace that only listens would be searched")
		}
	})
	virtual := netip.MustParseAddr("10.1.0.2")
	four, six := &unix.SockaddrInet4{Addr: virtual.As4(), Port: 80}, &unix.SockaddrInet6{Addr: virtual.As16(), Port: 80}
	clients := []struct {
		family int
		to     unix.Sockaddr
		want   error
	}{
		{unix.AF_INET, four, unix.ECONNABORTED}, {unix.AF_INET, four, unix.EAGAIN}, // the tasks take turns
		{unix.AF_INET6, six, unix.ECONNABORTED}, {unix.AF_INET6, six, unix.EAGAIN},
	}
	sockets := make([]int, len(clients))
	for i, c := range clients {
		inside(func() (err error) { sockets[i], err = unix.Socket(c.family, unix.SOCK_STREAM, 0); return err })
		defer unix.Close(sockets[i])
		inside(func() error { return unix.Connect(sockets[i], c.to) })
	}
	inside(func() error {
		all, err := Connections(virtuals)
		lost := slices.DeleteFunc(all, func(c Connection) bool { return c.Target != "10.1.0.11" })
		return errors.Join(err, Reset(lost), Reset(lost)) // those that are gone are no error
	})
	for i, c := range clients {
		if _, _, err := unix.Recvfrom(sockets[i], make([]byte, 1), unix.MSG_DONTWAIT); err != c.want {
			t.Errorf("client %d reads %v, want %v", i, err, c.want)
		}
	}
}
