package ingress

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"orch/engine/api"
)

// echo starts a task that answers each connection with its name and what it was sent.
func echo(t *testing.T, name string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				b, _ := io.ReadAll(c)
				io.WriteString(c, name+":"+string(b))
			}()
		}
	}()
	return l.Addr().String()
}

func ask(t *testing.T, address, text string) string {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, text)
	c.(*net.TCPConn).CloseWrite()
	b, err := io.ReadAll(c)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// free returns an address whose port is free, and outside the range from which the kernel
// chooses ports. The tests of the proxy and the demo run at the same time, and use the ports below these.
func free(t testing.TB) string {
	for range 1000 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 12000+(os.Getpid()*37+int(nextPort.Add(1)))%8000))
		if err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no port is free")
	return ""
}

var nextPort atomic.Int32

func start(t testing.TB) *Publisher {
	p := &Publisher{Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { p.Run(ctx); close(done) }()
	t.Cleanup(func() {
		cancel()
		<-done
		for _, sum := range p.Totals() {
			if open := entriesOf(p, sum.Version).open; open > 0 {
				t.Errorf("%d requests have stayed open in the ledger", open)
			}
		}
	})
	return p
}

// dialable publishes a route, and returns once the port accepts connections.
func dialable(t testing.TB, p *Publisher, r *api.Route) {
	t.Helper()
	p.Publish([]*api.Route{r})
	for {
		c, err := net.Dial("tcp", net.JoinHostPort(r.HostIp, strconv.Itoa(int(r.Port))))
		if err == nil {
			c.Close()
			return
		}
		if t.Context().Err() != nil {
			t.Fatal(err)
		}
	}
}

// on returns a route at host:port.
func on(address string, targets ...*api.Target) *api.Route {
	at := netip.MustParseAddrPort(address)
	return &api.Route{HostIp: at.Addr().String(), Port: uint32(at.Port()), Targets: targets}
}

// to returns targets at addresses.
func to(addresses ...string) []*api.Target {
	var all []*api.Target
	for _, a := range addresses {
		all = append(all, &api.Target{TaskId: a, Address: a})
	}
	return all
}

func TestDeadTargetIsSkipped(t *testing.T) {
	p, at := start(t), free(t)
	dialable(t, p, on(at, to(free(t), echo(t, "a"))...))
	for range 5 {
		if got := ask(t, at, "x"); got != "a:x" {
			t.Errorf("got %q", got)
		}
	}
}

func TestConnectionIsHeldUntilATaskIsInRotation(t *testing.T) {
	p, at := start(t), free(t)
	dialable(t, p, on(at))
	var wg sync.WaitGroup
	wg.Go(func() {
		if got := ask(t, at, "x"); got != "b:x" {
			t.Errorf("got %q", got)
		}
	})
	p.Publish([]*api.Route{on(at, to(echo(t, "b"))...)})
	wg.Wait()
}

// A waiting connection ends once its port is no longer published, for example because its stack was stopped.
func TestWaitingConnectionEndsWithItsPort(t *testing.T) {
	p := start(t)
	address := free(t)
	dialable(t, p, on(address))
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	p.mu.Lock()
	var f *frontend
	for _, f = range p.frontends {
	}
	p.mu.Unlock()
	for waiting := 0; waiting == 0 && t.Context().Err() == nil; {
		f.backend.mu.Lock()
		waiting = f.waiting
		f.backend.mu.Unlock()
	}
	p.Publish(nil)
	if b, _ := io.ReadAll(c); len(b) > 0 { // returns once the connection no longer waits
		t.Errorf("got %q", b)
	}
	f.backend.mu.Lock()
	defer f.backend.mu.Unlock()
	if !f.isUnpublished {
		t.Error("the connection ended by itself")
	}
}

func TestSwitchLosesNoConnection(t *testing.T) {
	p, at := start(t), free(t)
	a, b := echo(t, "a"), echo(t, "b")
	dialable(t, p, on(at, to(a)...))
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 50 {
				if got := ask(t, at, "x"); got != "a:x" && got != "b:x" {
					t.Errorf("got %q", got)
				}
			}
		})
	}
	for range 20 {
		p.Publish([]*api.Route{on(at, to(b)...)})
		p.Publish([]*api.Route{on(at, to(a, b)...)})
	}
	wg.Wait()
	p.Publish(nil)
}

func TestConnectionsToTasksOutOfRotationAreCounted(t *testing.T) {
	t.Run("the port stays", func(t *testing.T) { countsInFlight(t, true) })
	t.Run("the port is removed with them", func(t *testing.T) { countsInFlight(t, false) })
}

func countsInFlight(t *testing.T, stays bool) {
	p, at := start(t), free(t)
	ended := make(chan struct{}, 8)
	p.Ended = func() { ended <- struct{}{} }
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { io.Copy(c, c); c.Close() }()
		}
	}()
	a := l.Addr().String()
	dialable(t, p, on(at, to(a)...))
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	io.WriteString(c, "x")
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if stays {
		p.Publish([]*api.Route{on(at)})
	}
	p.Publish(nil)
	if got := p.InFlight(map[string]bool{a: true, "b": true}); got[a] == 0 || got["b"] != 0 {
		t.Errorf("got %v", got)
	}
	if got := p.InFlight(map[string]bool{"b": true}); len(got) != 0 {
		t.Errorf("to another task: %v", got)
	}
	io.WriteString(c, "y") // the connection stays open
	if _, err := io.ReadFull(c, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	c.Close()
	<-ended
	for p.InFlight(map[string]bool{a: true})[a] > 0 {
		<-ended
	}
}

func TestSuspectsComeLast(t *testing.T) {
	p, at := start(t), free(t)
	a, b := echo(t, "a"), echo(t, "b")
	targets := to(a, b)
	targets[0].Suspect = true
	dialable(t, p, on(at, targets...))
	for range 5 {
		if got := ask(t, at, "x"); got != "b:x" {
			t.Errorf("got %q", got)
		}
	}
	targets = to(a, free(t))
	targets[0].Suspect = true
	p.Publish([]*api.Route{on(at, targets...)})
	if got := ask(t, at, "x"); got != "a:x" {
		t.Errorf("with nothing else: %q", got)
	}
}

func TestProxyProtocol(t *testing.T) {
	p, at := start(t), free(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := make(chan []byte, 8)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			b, _ := io.ReadAll(c)
			c.Close()
			if len(b) > 28 { // not that of dialable, which only has a header
				got <- b
			}
		}
	}()
	r := on(at, to(l.Addr().String())...)
	r.ProxyProtocol = true
	dialable(t, p, r)
	c, err := net.Dial("tcp", at)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	io.WriteString(c, "GET")
	c.(*net.TCPConn).CloseWrite()
	from, here := c.LocalAddr().(*net.TCPAddr), c.RemoteAddr().(*net.TCPAddr)
	want := "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\x7f\x00\x00\x01\x7f\x00\x00\x01" +
		string([]byte{byte(from.Port >> 8), byte(from.Port), byte(here.Port >> 8), byte(here.Port)}) + "GET"
	if b := <-got; string(b) != want {
		t.Errorf("got %q, want %q", b, want)
	}
}

// Only clients of its network may connect to a port inside the host.
func TestOnlySomeMayConnect(t *testing.T) {
	for _, protocol := range []string{"tcp", "http"} {
		p, at := start(t), free(t)
		r := on(at, to(speaks(t, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok", protocol == "tcp"))...)
		r.Protocol, r.Only = protocol, "127.0.0.0/8"
		dialable(t, p, r)
		if got := talk(t, at, plainLast); !strings.Contains(got, "ok") {
			t.Errorf("%s, admitted: %q", protocol, got)
		}
		r.Only = "10.1.0.0/16"
		p.Publish([]*api.Route{r})
		if got := talk(t, at, plainLast); got != "" {
			t.Errorf("%s, not admitted: %q", protocol, got)
		}
	}
}

// A port listens only once its rules are in effect, however many there are.
func TestFirstRequestFindsItsRule(t *testing.T) {
	p, at := start(t), free(t)
	var routes []*api.Route
	for i := range 20000 {
		rule := &api.Rule{Host: fmt.Sprintf("n%d.test", i), Path: "/", Redirect: "https://example.com"}
		routes = append(routes, ruled(at, api.ProtocolHTTP, rule))
	}
	done := make(chan bool)
	go func() { p.Publish(routes); close(done) }()
	for {
		if c, err := net.Dial("tcp", at); err == nil {
			c.Close()
			break
		}
	}
	got := talk(t, at, "GET / HTTP/1.1\r\nHost: n7.test\r\nConnection: close\r\n\r\n")
	if !strings.Contains(got, "https://example.com") {
		t.Errorf("got %q", got)
	}
	<-done
}

func TestNothingIsReportedAfterRun(t *testing.T) {
	for _, c := range []struct{ runs, want int }{{runs: 2, want: 1}, {runs: 0, want: 0}} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			calls := 0
			p := &Publisher{Ended: func() { calls++ }}
			p.Start(ctx)
			p.mu.Lock()
			p.awaitAnswers()
			p.mu.Unlock()
			time.Sleep(time.Duration(c.runs) * datagramTimeout)
			cancel()
			_ = p.Run(ctx)
			time.Sleep(2 * datagramTimeout)
			if calls != c.want {
				t.Errorf("%d reports of a publisher that ran for %d times the delay, want %d", calls, c.runs, c.want)
			}
		})
	}
}

// The new listener must not find the port taken by the old one, and leave it closed until it tries again.
func TestAPortChangesItsProtocol(t *testing.T) {
	p := &Publisher{Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithCancel(t.Context())
	var work sync.WaitGroup
	defer work.Wait()
	defer cancel()
	p.Start(ctx)
	work.Go(func() { _ = p.Run(ctx) }) // it only returns the context's error

	address := netip.MustParseAddrPort(free(t))
	for range 20 {
		for _, protocol := range []string{api.ProtocolTCP, api.ProtocolHTTP} {
			p.Publish([]*api.Route{{HostIp: "127.0.0.1", Port: uint32(address.Port()), Protocol: protocol}})
			if closed := p.ClosedPorts(); len(closed) > 0 {
				t.Fatalf("after a change to %s: %v", protocol, closed)
			}
		}
	}
}
