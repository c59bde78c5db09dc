package vip

import (
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/testneed"
)

// namespace is a network namespace whose loopback link has some addresses; run takes
// functions to run in it.
type namespace struct {
	path string
	run  chan func()
}

func newNamespace(t testing.TB, addresses ...string) *namespace {
	testneed.Root(t)
	n := &namespace{run: make(chan func())}
	made := make(chan error)
	go func() { // its thread is the namespace's, and ends with it
		runtime.LockOSThread()
		ns, err := netns.New()
		if err == nil {
			defer ns.Close()
			n.path = fmt.Sprintf("/proc/self/fd/%d", int(ns))
			var lo netlink.Link
			if lo, err = netlink.LinkByName("lo"); err == nil {
				err = netlink.LinkSetUp(lo)
			}
			for _, a := range addresses {
				if err == nil {
					ip := &net.IPNet{IP: net.ParseIP(a), Mask: net.CIDRMask(24, 32)}
					err = netlink.AddrAdd(lo, &netlink.Addr{IPNet: ip})
				}
			}
		}
		made <- err
		for f := range n.run {
			f()
		}
	}()
	if err := <-made; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { close(n.run) })
	return n
}

func (n *namespace) do(f func()) {
	done := make(chan struct{})
	n.run <- func() { f(); close(done) }
	<-done
}

// serves listens on an address, and sends text to every client.
func (n *namespace) serves(t *testing.T, address, text string) {
	var l net.Listener
	var err error
	n.do(func() { l, err = net.Listen("tcp4", address) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { // ends with the listener
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(c, text)
			c.Close()
		}
	}()
}

// asks returns the text that an address sends, or the error.
func (n *namespace) asks(address string) (text string) {
	n.do(func() {
		c, err := net.Dial("tcp4", address)
		if err != nil {
			text = err.Error()
			return
		}
		defer c.Close()
		b, _ := io.ReadAll(c)
		text = string(b)
	})
	return text
}

func TestVirtualAddresses(t *testing.T) {
	n := newNamespace(t, "10.1.0.11", "10.1.0.12", "10.1.0.1")
	n.serves(t, "10.1.0.11:80", "one")
	n.serves(t, "10.1.0.12:80", "two")
	n.serves(t, "10.1.0.1:20001", "native")
	a := &Addresses{Logger: slog.New(slog.DiscardHandler)}
	set := func(virtuals ...*api.Virtual) {
		t.Helper()
		all := []*api.Namespace{{Task: "s/web.1#1", Path: n.path, Virtuals: virtuals}}
		if settled, _ := a.Virtual(all); !settled["s/web.1#1"] {
			t.Fatal("not settled")
		}
	}
	both := func() map[string]int {
		seen := map[string]int{}
		for range 20 {
			seen[n.asks("10.1.0.2:80")]++
		}
		return seen
	}
	set(
		&api.Virtual{Address: "10.1.0.2", Targets: []string{"10.1.0.11", "10.1.0.12"}},
		&api.Virtual{Address: "10.1.0.3"},
		&api.Virtual{Address: "10.1.0.4", Ports: []*api.VirtualPort{{Port: 5432, Host: "10.1.0.1", To: 20001}}},
	)
	if seen := both(); seen["one"] != 10 || seen["two"] != 10 {
		t.Errorf("in turn: %v", seen)
	}
	if got := n.asks("10.1.0.3:80"); got != "dial tcp4 10.1.0.3:80: connect: connection refused" {
		t.Errorf("without a task: %s", got)
	}
	if got := n.asks("10.1.0.4:5432"); got != "native" {
		t.Errorf("through the host: %s", got)
	}
	for range 5 { // rules are replaced, not accumulated
		set(&api.Virtual{Address: "10.1.0.2", Targets: []string{"10.1.0.12"}})
		if seen := both(); seen["two"] != 20 {
			t.Errorf("one is left: %v", seen)
		}
		set(&api.Virtual{Address: "10.1.0.2", Targets: []string{"10.1.0.11", "10.1.0.12"}})
		if seen := both(); seen["one"] != 10 || seen["two"] != 10 {
			t.Errorf("both again: %v", seen)
		}
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	own := fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()) // the first thread may be the namespace's
	host := []*api.Namespace{{Task: "host", Path: own, Virtuals: []*api.Virtual{{Address: "10.1.0.2"}}}}
	if settled, _ := a.Virtual(host); len(settled) > 0 {
		t.Errorf("the host's own: %v", settled)
	}
	if settled, _ := a.Virtual([]*api.Namespace{{Task: "gone", Path: "/proc/0/ns/net"}}); len(settled) > 0 {
		t.Errorf("one that ended: %v", settled)
	}
}

// A service's tasks change one by one, and its address always leads to the current ones.
func TestTargetsChange(t *testing.T) {
	n := newNamespace(t, "10.1.0.11", "10.1.0.12", "10.1.0.1")
	n.serves(t, "10.1.0.11:80", "one")
	n.serves(t, "10.1.0.12:80", "two")
	n.serves(t, "10.1.0.1:20001", "native")
	a := &Addresses{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	other := &api.Virtual{Address: "10.1.0.9", Targets: []string{"10.1.0.11", "10.1.0.12"}}
	ways := []struct {
		to   *api.Virtual
		want string
	}{
		{&api.Virtual{}, "refused"},
		{&api.Virtual{Targets: []string{"10.1.0.11"}}, "one one"},
		{&api.Virtual{Targets: []string{"10.1.0.11", "10.1.0.12"}}, "one two"},
		{&api.Virtual{Targets: []string{"10.1.0.12", "10.1.0.12", "10.1.0.12"}}, "two two"},
		{&api.Virtual{Ports: []*api.VirtualPort{{Port: 80, Host: "10.1.0.1", To: 20001}}}, "native native"},
	}
	for i, from := range ways {
		for j, to := range ways {
			for _, w := range []*api.Virtual{from.to, to.to} {
				w.Address = "10.1.0.2"
				all := []*api.Namespace{{Task: "t", Path: n.path, Virtuals: []*api.Virtual{w, other}}}
				if settled, again := a.Virtual(all); !settled["t"] || again {
					t.Fatalf("from %d to %d: not settled", i, j)
				}
			}
			answers := []string{n.asks("10.1.0.2:80"), n.asks("10.1.0.2:80")}
			slices.Sort(answers)
			got := strings.Join(answers, " ")
			if refused := strings.Count(got, "refused") == 2; got != to.want && !(refused && to.want == "refused") {
				t.Errorf("from %d to %d: %s, want %s", i, j, got, to.want)
			}
		}
	}
}

// A client that keeps sending datagrams from one socket gets another task once its own is
// gone.
func TestDatagramsMove(t *testing.T) {
	n := newNamespace(t, "10.1.0.11", "10.1.0.12", "10.1.0.5")
	for _, address := range []string{"10.1.0.11:53", "10.1.0.12:53"} {
		var c net.PacketConn
		var err error
		n.do(func() { c, err = net.ListenPacket("udp4", address) })
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		go func() { // ends with c
			for b := make([]byte, 100); ; {
				_, from, err := c.ReadFrom(b)
				if err != nil {
					return
				}
				_, _ = c.WriteTo([]byte(address), from)
			}
		}()
	}
	a := &Addresses{Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	lead := func(to string) {
		all := []*api.Virtual{{Address: "10.1.0.2", Targets: []string{to}}}
		a.Virtual([]*api.Namespace{{Task: "t", Path: n.path, Virtuals: all}})
	}
	lead("10.1.0.11")
	var c net.Conn
	var err error
	n.do(func() { c, err = net.Dial("udp4", "10.1.0.2:53") })
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, to := range []string{"10.1.0.11", "10.1.0.12", "10.1.0.11"} {
		lead(to)
		for got := ""; got != to+":53"; {
			if t.Context().Err() != nil {
				t.Fatalf("still answered by %s", got)
			}
			b := make([]byte, 100)
			_, _ = c.Write([]byte("?")) // one may be lost, or refused, in between
			_ = c.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
			m, _ := c.Read(b)
			got = string(b[:m])
		}
	}
}

func TestErrorOfARemovedTaskIsForgotten(t *testing.T) {
	a := &Addresses{Logger: slog.New(slog.DiscardHandler)}
	if _, again := a.Virtual([]*api.Namespace{{Task: "web.1", Path: "invalid\x00"}}); !again {
		t.Fatal("an invalid path was accepted")
	}
	a.Virtual(nil)
	if len(a.logged) > 0 {
		t.Errorf("it still has the errors %v", a.logged)
	}
}
