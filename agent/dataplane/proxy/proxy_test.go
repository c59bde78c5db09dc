package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/child"
	"orch/internal/testneed"
	"orch/internal/unixsocket"
)

func TestMain(m *testing.M) {
	child.Dispatch(child.Table{child.Proxy: func(args []string) error { return Main(nobody{}, args) }})
	os.Exit(m.Run())
}

// nobody is a wallet without credentials.
type nobody struct{}

func (nobody) Admit(*api.Admission) error       { return nil }
func (nobody) Server() *tls.Config              { return &tls.Config{} }
func (nobody) Client(string) *tls.Config        { return &tls.Config{} }
func (nobody) Node(*tls.ConnectionState) string { return "" }

// agent is the agent's side of a proxy process.
type agent struct {
	*Proxy
	stop func()
}

func begin(t testing.TB, dir string) *agent {
	c := &Proxy{Dir: dir, Changed: func() {}, Ended: func() {}, Logger: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithCancel(context.Background())
	up, ended := make(chan struct{}), make(chan struct{})
	go func() { _ = c.Run(ctx, up); close(ended) }()
	<-up
	a := &agent{c, sync.OnceFunc(func() { cancel(); <-ended })}
	t.Cleanup(func() {
		a.stop()
		if err := c.End(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return a
}

func (a *agent) configure(t testing.TB, routes ...*api.Route) {
	t.Helper()
	if err := errors.Join(a.Publish(&api.Published{Routes: routes}), a.Resolve(&api.Names{})); err != nil {
		t.Fatal(err)
	}
}

var portsGiven atomic.Int32

// free returns a port that is free, and outside the range from which the kernel chooses ports. The tests of other
// packages use higher ones, or they could take it while the proxy starts.
func free(t *testing.T) uint32 {
	for range 1000 {
		port := 10000 + (os.Getpid()*37+int(portsGiven.Add(1)))%1000
		if l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(port)); err == nil {
			l.Close()
			return uint32(port)
		}
	}
	t.Fatal("no port is free")
	return 0
}

// echoes starts a TCP task that echoes what it gets.
func echoes(t *testing.T) *api.Target {
	l, err := net.Listen("tcp", "127.0.0.1:0")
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
			go func() { _, _ = io.Copy(c, c); c.Close() }()
		}
	}()
	return &api.Target{TaskId: "echo", Address: l.Addr().String()}
}

// serves starts an HTTP task.
func serves(t *testing.T) *api.Target {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ok := func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "ok "+r.URL.Path) }
	s := &http.Server{Handler: http.HandlerFunc(ok)}
	t.Cleanup(func() { s.Close() })
	go func() { _ = s.Serve(l) }()
	return &api.Target{TaskId: "web", Address: l.Addr().String()}
}

func route(port uint32, protocol string, to *api.Target) *api.Route {
	return &api.Route{
		HostIp: "127.0.0.1", Port: port, Protocol: protocol, Service: "s/web", Targets: []*api.Target{to},
	}
}

func at(port uint32) string { return fmt.Sprintf("127.0.0.1:%d", port) }

// echo is a connection to a task that echoes.
type echo struct {
	net.Conn
	in *bufio.Reader
}

func connectTo(t *testing.T, port uint32) *echo {
	t.Helper()
	c, err := net.Dial("tcp", at(port))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return &echo{c, bufio.NewReader(c)}
}

// says sends a line, and returns an error unless it comes back.
func (e *echo) says(text string) error {
	if err := e.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	if _, err := fmt.Fprintln(e, text); err != nil {
		return err
	}
	got, err := e.in.ReadString('\n')
	if err == nil && got != text+"\n" {
		err = fmt.Errorf("got %q", got)
	}
	return err
}

func alive(pid int) bool { return unix.Kill(pid, 0) == nil }

// eventually waits for an effect in another process.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	deadline := time.After(time.Minute)
	for tick := time.NewTicker(5 * time.Millisecond); !is(); {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal(what)
		}
	}
}

// Connections survive a restart of the agent.
func TestItOutlivesItsAgent(t *testing.T) {
	dir, port := t.TempDir(), free(t)
	one := begin(t, dir)
	one.configure(t, route(port, "tcp", echoes(t)))
	pid := one.active().pid
	kept := connectTo(t, port)
	if err := kept.says("before"); err != nil {
		t.Fatal(err)
	}
	one.stop()
	if err := errors.Join(kept.says("alone"), connectTo(t, port).says("another")); err != nil {
		t.Error(err)
	}
	two := begin(t, dir)
	eventually(t, "connections aren't counted", func() bool {
		return two.InFlight(map[string]bool{"echo": true}).Tasks["echo"] == 2
	})
	if got := two.active(); got == nil || got.pid != pid {
		t.Errorf("another process: %v, not %d", got, pid)
	}
	dns := route(free(t), "udp", &api.Target{TaskId: "dns", Address: "127.0.0.1:9"})
	two.configure(t, route(port, "tcp", echoes(t)), dns)
	if err := kept.says("after"); err != nil {
		t.Error(err)
	}
}

// A successor takes over the sockets, the previous process ends with its last connection, and no
// request is lost, nor its line in the access log.
func TestItIsReplacedUnderLoad(t *testing.T) {
	testneed.Time(t)
	dir := t.TempDir()
	a := begin(t, dir)
	tcp, web := free(t), free(t)
	logged := route(web, "http", serves(t))
	logged.Rule = &api.Rule{Host: "127.0.0.1", Path: "/", AccessLog: 100}
	a.configure(t, route(tcp, "tcp", echoes(t)), logged)
	kept := connectTo(t, tcp)
	var work sync.WaitGroup
	var done atomic.Bool
	var asked, requests atomic.Int64
	load := func(ask func() error) {
		work.Go(func() {
			for !done.Load() {
				if err := ask(); err != nil {
					t.Error(err)
					return
				}
				asked.Add(1)
			}
		})
	}
	get := func(c *http.Client) error {
		requests.Add(1)
		r, err := c.Get("http://" + at(web) + "/x")
		if err != nil {
			return err
		}
		defer r.Body.Close()
		if b, err := io.ReadAll(r.Body); err != nil || string(b) != "ok /x" {
			return fmt.Errorf("%d %q %w", r.StatusCode, b, err)
		}
		return nil
	}
	var clients []*http.Transport
	for range 2 {
		// A transport retries GET requests itself if an idle connection fails, but not POST requests.
		stays, single := &http.Transport{}, &http.Transport{DisableKeepAlives: true}
		clients = append(clients, stays)
		load(func() error { return get(&http.Client{Transport: stays}) })
		load(func() error { return get(&http.Client{Transport: single}) })
		load(func() error {
			requests.Add(1)
			r, err := (&http.Client{Transport: stays}).Post("http://"+at(web)+"/x", "text/plain", io.MultiReader())
			if err == nil {
				r.Body.Close()
			}
			return err
		})
		load(func() error {
			c, err := net.Dial("tcp", at(tcp))
			if err != nil {
				return err
			}
			defer c.Close()
			return (&echo{c, bufio.NewReader(c)}).says("hello")
		})
	}
	var before []int
	for range 5 {
		enough := asked.Load() + 200
		eventually(t, "no load", func() bool { return asked.Load() > enough })
		if err := kept.says("still"); err != nil {
			t.Fatal(err)
		}
		p := a.active()
		before = append(before, p.pid)
		a.change.Lock()
		err := a.start(a.running(), p)
		a.change.Unlock()
		if err != nil {
			t.Fatal(err)
		}
		if err := kept.says("through the first one"); err != nil {
			t.Fatal(err)
		}
	}
	done.Store(true)
	work.Wait()
	for _, c := range clients { // they may have opened connections that they never used
		c.CloseIdleConnections()
	}
	t.Logf("%d asked", asked.Load())
	for _, pid := range before[1:] {
		eventually(t, "a process without connections doesn't end", func() bool { return !alive(pid) })
	}
	if !alive(before[0]) {
		t.Error("the first process has ended in spite of its connection")
	}
	eventually(t, "it doesn't count exactly the connection to the first process", func() bool {
		return a.InFlight(map[string]bool{"echo": true}).Tasks["echo"] == 1
	})
	kept.Close()
	eventually(t, "the first process doesn't end", func() bool { return !alive(before[0]) })
	lines := int64(0)
	eventually(t, "requests are missing in the access log", func() bool {
		lines = 0
		err := a.AccessLog(t.Context(), "n1", "s/web", task.LogOptions{Tail: -1}, func(task.Line) error {
			lines++
			return nil
		})
		return err == nil && lines >= requests.Load()
	})
	if lines != requests.Load() {
		t.Errorf("%d lines for %d requests", lines, requests.Load())
	}
}

// A process that is killed is replaced, and its successor gets the configuration.
func TestItIsKilled(t *testing.T) {
	a := begin(t, t.TempDir())
	port := free(t)
	a.configure(t, route(port, "tcp", echoes(t)))
	for range 2 {
		pid := a.active().pid
		if err := unix.Kill(pid, unix.SIGKILL); err != nil {
			t.Fatal(err)
		}
		eventually(t, "nothing listens", func() bool {
			c, err := net.Dial("tcp", at(port))
			if err != nil {
				return false
			}
			defer c.Close()
			return (&echo{c, bufio.NewReader(c)}).says("hello") == nil
		})
		eventually(t, "no new process", func() bool { p := a.active(); return p != nil && p.pid != pid })
	}
}

// A process that hangs may have connections, so tasks aren't stopped.
func TestItHangs(t *testing.T) {
	a := begin(t, t.TempDir())
	a.configure(t, route(free(t), "tcp", echoes(t)))
	pid := a.active().pid
	eventually(t, "in flight without a connection", func() bool { // a process that answers late counts as hanging
		return a.InFlight(map[string]bool{"echo": true}).Tasks["echo"] == 0
	})
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	eventually(t, "nothing in flight while the process hangs", func() bool {
		return a.InFlight(map[string]bool{"echo": true}).Tasks["echo"] == 1
	})
	if err := unix.Kill(pid, unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	eventually(t, "still in flight afterwards", func() bool {
		return a.InFlight(map[string]bool{"echo": true}).Tasks["echo"] == 0
	})
}

// A process that hangs must not keep its ports when its node leaves.
func TestEndKillsAProcessThatHangs(t *testing.T) {
	a := begin(t, t.TempDir())
	a.configure(t, route(free(t), "tcp", echoes(t)))
	pid := a.active().pid
	a.stop()
	hang(t, pid)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := a.End(ctx); err != nil {
		t.Error(err)
	}
	eventually(t, "it is still there", func() bool { return !alive(pid) })
}

// A process that hangs is replaced, whether a new agent finds it so or its agent notices: a successor takes over its
// ports. Its own connections continue when it does, and it ends with the last of them.
func TestAProcessThatHangsIsReplaced(t *testing.T) {
	t.Run("found by a new agent", func(t *testing.T) {
		t.Parallel()
		replacesOneThatHangs(t, true)
	})
	t.Run("noticed by its agent", func(t *testing.T) {
		testneed.Time(t)
		t.Parallel()
		replacesOneThatHangs(t, false)
	})
}

func replacesOneThatHangs(t *testing.T, restart bool) {
	dir, port := t.TempDir(), free(t)
	a := begin(t, dir)
	target := echoes(t)
	a.configure(t, route(port, "tcp", target))
	pid := a.active().pid
	kept := connectTo(t, port)
	if err := kept.says("before"); err != nil {
		t.Fatal(err)
	}
	if restart {
		a.stop()
	}
	hang(t, pid)
	if restart {
		a = begin(t, dir)
		a.configure(t, route(port, "tcp", target))
	}
	eventually(t, "no successor", func() bool { p := a.active(); return p != nil && p.pid != pid })
	other := connectTo(t, port)
	if err := other.says("to the successor"); err != nil {
		t.Error(err)
	}
	other.Close()
	if n := a.InFlight(map[string]bool{"echo": true}).Tasks["echo"]; n == 0 {
		t.Error("the connection of the process that hangs isn't counted")
	}
	if err := unix.Kill(pid, unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if err := kept.says("after"); err != nil {
		t.Error(err)
	}
	eventually(t, "it still counts as one that hangs", func() bool {
		return !slices.ContainsFunc(a.peers(), func(p *peer) bool { return p.hangs.Load() })
	})
	if err := kept.says("still"); err != nil {
		t.Error(err)
	}
	if now := a.active(); now == nil || now.pid == pid {
		t.Errorf("process %d listens again", pid)
	}
	kept.Close()
	eventually(t, "it doesn't end with its last connection", func() bool { return !alive(pid) })
}

// hang stops a process until it gets SIGCONT, at the latest at the end of the test.
func hang(t *testing.T, pid int) {
	t.Helper()
	testneed.Time(t)
	if err := unix.Kill(pid, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Kill(pid, unix.SIGCONT) })
	eventually(t, "a thread still runs", func() bool {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
		return err == nil && !slices.ContainsFunc(threads, func(file string) bool {
			text, err := os.ReadFile(file)
			return err != nil || !strings.Contains(string(text), ") T ")
		})
	})
}

// A process that hung listens again if it got no successor.
func TestAProcessThatHungIsUsedAgain(t *testing.T) {
	dir, port := t.TempDir(), free(t)
	one := begin(t, dir)
	one.configure(t, route(port, "tcp", echoes(t)))
	pid := one.active().pid
	one.stop()
	hang(t, pid)
	two := begin(t, dir)
	if p := two.active(); p != nil {
		t.Errorf("process %d counts as one that listens", p.pid)
	}
	if err := unix.Kill(pid, unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it isn't used again", func() bool { p := two.active(); return p != nil && p.pid == pid })
	two.configure(t, route(port, "tcp", echoes(t)))
	if err := connectTo(t, port).says("hello"); err != nil {
		t.Error(err)
	}
}

// A successor doesn't wait for ever for a predecessor that hangs.
func TestPredecessorHangs(t *testing.T) {
	dir := t.TempDir()
	l, err := unixsocket.Listen("unixpacket", dir, handoffSocket(1))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- serve(ctx, nobody{}, dir, 2, 1, func() bool { t.Error("it started"); return true }) }()
	c, err := l.Accept() // but send nothing
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	cancel()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("it still waits")
	}
}

// A process ends when its folder is removed, as no agent could reach it.
func TestFolderIsRemoved(t *testing.T) {
	dir := filepath.Join(t.TempDir(), Folder)
	a := begin(t, dir)
	a.configure(t, route(free(t), "tcp", echoes(t)))
	pid := a.active().pid
	a.stop()
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it doesn't end", func() bool { return !alive(pid) })
}

// No process is started if there is nothing to serve.
func TestNothingToServe(t *testing.T) {
	a := begin(t, t.TempDir())
	a.configure(t)
	if p := a.active(); p != nil {
		t.Errorf("process %d", p.pid)
	}
}

// The agent logs the records of the process.
func TestLog(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	a := begin(t, t.TempDir())
	logged := make(lines, 10)
	a.Logger = slog.New(slog.NewTextHandler(logged, nil))
	a.configure(t, route(uint32(taken.Addr().(*net.TCPAddr).Port), "tcp", echoes(t)))
	address := "address=" + taken.Addr().String()
	if got := <-logged; !contains(got, "cannot listen on a published port", address, "level=ERROR") {
		t.Errorf("logged %q", got)
	}
	eventually(t, "the closed port isn't reported", func() bool {
		c := a.ClosedPorts()
		return len(c) == 1 && c[0].Port == uint32(taken.Addr().(*net.TCPAddr).Port) &&
			strings.HasPrefix(c[0].Why, "address already in use by ")
	})
	a.configure(t)
	eventually(t, "the port is still reported as closed", func() bool { return len(a.ClosedPorts()) == 0 })
}

func TestNothingIsRetriedAfterRun(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &Proxy{Dir: dir, Logger: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithCancel(t.Context())
		up, ended := make(chan struct{}), make(chan struct{})
		go func() { _ = c.Run(ctx, up); close(ended) }()
		<-up
		calls := 0
		call := func() { calls++ }
		c.later(call)
		time.Sleep(2 * retryPause)
		c.later(call)
		cancel()
		<-ended
		c.later(call)
		if time.Sleep(2 * retryPause); calls != 1 {
			t.Errorf("%d calls, want only the one before Run returned", calls)
		}
	})
}

type lines chan string

func (l lines) Write(b []byte) (int, error) { l <- string(b); return len(b), nil }

func contains(text string, parts ...string) bool {
	for _, p := range parts {
		if !strings.Contains(text, p) {
			return false
		}
	}
	return true
}
