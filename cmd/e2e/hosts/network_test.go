package hosts

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane engine/dispatch cmd/e2e/hosts/firewall_test.go cmd/e2e/hosts/overlay*
//orch:covers cmd/e2e/hosts/port53_test.go cmd/e2e/hosts/link_local_test.go

// TestNetworkOnHosts: tasks of three hosts reach each other, and nobody else.
func TestNetworkOnHosts(t *testing.T) {
	t.Parallel()
	newWorld(t).parts(
		part{"idle hosts write nothing to their network", (*world).idle},
		part{"a network reaches across hosts, and nobody else into it", (*world).overlay},
		part{"a foreign container keeps its network", (*world).guest},
		part{"the stack of a Docker Swarm is taken over", (*world).takeover},
		part{"networks work behind ufw, firewalld and nftables, set up as in the manual", (*world).firewalled},
		part{"a host that leaves is as it was found", (*world).left},
	)
}

// TestPublishedOnHosts: clients reach the tasks of three hosts.
func TestPublishedOnHosts(t *testing.T) {
	t.Parallel()
	newWorld(t).parts(
		part{"a published port answers on every node, and loses nothing in updates and drains", (*world).published},
		part{"a task on port 53 sees its clients, and names still resolve", (*world).port53},
		part{"a team has rules against link-local addresses", (*world).linkLocal},
		part{"a host is lost under load: what was in flight there is all that fails", (*world).lost},
		part{"what leads to a host's tasks hangs under load: it recovers by itself", (*world).slowed},
		part{"tick.star over three hosts, on Docker and as processes", (*world).tick},
	)
}

// load sends requests to a published port on every host.
type load struct {
	asked, failed atomic.Int64
	slowest       atomic.Int64 // nanoseconds
	mu            sync.Mutex
	why           map[string]int // failures
	answers       map[string]int // by the last line of the body
	stop          context.CancelFunc
	work          sync.WaitGroup
}

// load starts so many clients for each host. Those that keep their connections need protocol "http". Every other client
// sends POST requests, which must not be repeated.
func (w *world) load(port, each int, keep bool, on ...*testhosts.Host) *load {
	l, ctx := w.newLoad()
	client := &http.Client{Timeout: 40 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: !keep, MaxIdleConnsPerHost: each,
		DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
	}}
	for _, h := range on {
		for i := range each {
			l.start(ctx, client, i, fmt.Sprintf("http://%s:%d/", h.Addr, port))
		}
	}
	return l
}

// loadRoute starts so many clients for each host that open a host name with a certificate of the cluster's own CA.
func (w *world) loadRoute(name string, each int, on ...*testhosts.Host) *load {
	w.Helper()
	roots := x509.NewCertPool()
	w.Eventually("the cluster has a CA for host names", func() bool {
		out, _ := w.Command(on[0], "route", "root").Output() // it may be too early
		return roots.AppendCertsFromPEM(out)
	})
	return w.loadNames(roots, slices.Repeat([]string{name}, each), on...)
}

// loadNames starts a client for each host and host name: by HTTP/2 and HTTP/1.1 in turn. Those of the last host open a
// connection for each request.
func (w *world) loadNames(roots *x509.CertPool, names []string, on ...*testhosts.Host) *load {
	w.Helper()
	l, ctx := w.newLoad()
	for i, h := range on {
		client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{
			DisableKeepAlives: i == len(on)-1, MaxIdleConnsPerHost: len(names),
			ForceAttemptHTTP2: i%2 == 0, TLSClientConfig: &tls.Config{RootCAs: roots},
			DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
				return (&net.Dialer{Timeout: time.Minute}).DialContext(ctx, "tcp", h.Addr+":443")
			},
		}}
		for j, name := range names {
			w.Eventually("the name is served on "+h.Name, func() bool {
				r, err := client.Get("https://" + name)
				if err == nil {
					r.Body.Close()
				}
				return err == nil
			})
			l.start(ctx, client, j, "https://"+name)
		}
	}
	return l
}

func (w *world) newLoad() (*load, context.Context) {
	ctx, cancel := context.WithCancel(w.Context())
	l := &load{why: map[string]int{}, answers: map[string]int{}, stop: cancel}
	w.Cleanup(func() { l.stop(); l.work.Wait() })
	return l, ctx
}

// start starts the i-th client of a host: every other one sends POST requests, which must not be repeated.
func (l *load) start(ctx context.Context, client *http.Client, i int, url string) {
	method := []string{http.MethodPost, http.MethodGet}[i%2]
	l.work.Go(func() {
		for ctx.Err() == nil {
			l.ask(ctx, client, method, url)
		}
	})
}

func (l *load) ask(ctx context.Context, client *http.Client, method, url string) {
	request, err := http.NewRequestWithContext(context.WithoutCancel(ctx), method, url, nil)
	if err != nil {
		panic(err)
	}
	began := time.Now()
	var body []byte
	answer, err := client.Do(request)
	if err == nil {
		body, err = io.ReadAll(answer.Body)
		answer.Body.Close()
		if err == nil && answer.StatusCode != http.StatusOK {
			err = fmt.Errorf("status %d", answer.StatusCode)
		}
	}
	l.asked.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowest.Store(max(l.slowest.Load(), int64(time.Since(began))))
	if err != nil {
		l.failed.Add(1)
		l.why[err.Error()]++
		return
	}
	lines := strings.Fields(string(body))
	l.answers[lines[len(lines)-1]]++
}

// more waits until so many more requests were answered.
func (w *world) more(l *load, n int64) {
	w.Helper()
	until := l.asked.Load() + n
	w.Eventually("requests are answered", func() bool { return l.asked.Load() >= until })
}

// published: a published port answers on every node, also on those without a task, and no connection is lost in
// updates, a rollback, scaling and drains.
func (w *world) published() {
	path := filepath.Join(w.Dir, "front.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`def judged(r):
    """A new task gets half of what comes in, and has to do well with it."""
    r.surge("new", 1)
    r.wait_healthy("new", min_healthy = "100ms")
    r.traffic(new = 50)
    seen = r.analyze(probe.traffic("requests", above = 20), interval = "500ms", count = 20, fail_limit = 18)
    good = r.check(probe.traffic("error_rate", below = 0.001, least = 20))
    swift = r.check(probe.traffic("p99", below = 10))
    even = r.check(probe.compare(error_rate = 0.01, least = 20))
    bad = [x.reason for x in [seen, good, swift, even] if not x.ok]
    if bad:
        return r.fail("rollback", ", ".join(bad))
    r.adopt("new")
    r.replace(r.slots())
    r.wait_healthy(r.slots(), min_healthy = "100ms")
    return r.succeed()

careful = rollout(strategy = judged, monitor = "0s")
plain = rollout(parallelism = 1, monitor = "200ms")
stack("front", services = [service("web", image = %q, replicas = param("n", default = 2),
    ports = [
        port(8888, publish = 9090),
        port(8888, publish = 9091, protocol = "http"),
        port(8888, publish = 9092, protocol = "udp"),
    ],
    routes = [route("front.test", tls = "internal", port = 8888)],
    env = {"TAG": param("tag")}, stop_grace = "1s", health = health.http("/health", port = 8888, interval = "100ms"),
    update = careful if param("judged", default = False) else plain)])
`, e2e.Image)), 0o644))
	run := func(args ...string) {
		w.Helper()
		w.Orch(w.Hosts[1], append([]string{"run", "--yes", path}, args...)...)
	}
	run("--set", "tag=v0")
	l, kept := w.load(9090, 3, false, w.Hosts...), w.load(9091, 3, true, w.Hosts...)
	secure := w.loadRoute("front.test", 2, w.Hosts...)
	w.more(l, 30)
	w.more(kept, 30)
	w.more(secure, 30)
	for _, h := range w.Hosts {
		if tag := w.datagram(h.Addr, 9092); tag != "v0" {
			w.Errorf("by datagram %s answers %q", h.Name, tag)
		}
	}
	times := func(few, many int) int {
		if os.Getenv("ORCH_SOAK") != "" {
			return many
		}
		return few
	}
	for i := range times(3, 19) {
		run("--set", fmt.Sprintf("tag=v%d", i%3+1))
		w.more(l, 30)
	}
	run("--set", "tag=v4", "--set", "judged=true")
	w.judged()
	for range times(1, 5) {
		w.Orch(w.Hosts[2], "stack", "rollback", "front")
		w.more(l, 30)
		run("--set", "tag=v9")
	}
	for i := range times(2, 20) {
		run("--set", "tag=v9", "--set", fmt.Sprintf("n=%d", []int{6, 1}[i%2]))
		w.more(l, 30)
	}
	run("--set", "tag=v9", "--set", "n=4")
	for i := range times(3, 5) {
		h := w.Hosts[i%3]
		w.Orch(w.Hosts[0], "node", "drain", "--wait", h.Name)
		w.more(l, 30)
		w.Orch(w.Hosts[0], "node", "activate", h.Name)
	}
	for _, h := range w.Hosts {
		w.renewed(h)
		w.more(l, 30)
		w.more(kept, 30)
		w.more(secure, 30)
	}
	for name, l := range map[string]*load{
		"tcp, a connection each": l, "http, connections kept": kept, "https, by a route": secure,
	} {
		l.stop()
		l.work.Wait()
		w.Logf("%s: %d requests, %d failed, answers %v", name, l.asked.Load(), l.failed.Load(), l.answers)
		if l.failed.Load() > 0 {
			w.Errorf("%s: %d of %d requests were lost: %v", name, l.failed.Load(), l.asked.Load(), l.why)
		}
		for _, tag := range []string{"v0", "v1", "v2", "v3", "v4", "v9"} {
			if l.answers[tag] == 0 {
				w.Errorf("%s: nobody answered with %s: %v", name, tag, l.answers)
			}
		}
	}
	w.Remove("front")
}

// renewed: orch is killed on a host and restarted as another binary, which replaces the data plane's process.
func (w *world) renewed(h *testhosts.Host) {
	w.Helper()
	before, err := h.Processes("orch-proxy")
	e2e.Must(w.T, err)
	e2e.CopyProgram(w.T, w.Program(), w.Program()+".new")
	e2e.Must(w.T, os.Rename(w.Program()+".new", w.Program()))
	w.Kill(h)
	w.Start(h)
	w.Eventually("another process has the published ports", func() bool {
		now, err := h.Processes("orch-proxy")
		return err == nil && slices.ContainsFunc(now, func(pid int) bool { return !slices.Contains(before, pid) })
	})
	w.Whole()
}

// lost: a host is cut off under load. Requests that were in flight there and can't be repeated are lost; all others
// succeed without a long wait.
func (w *world) lost() {
	w.Helper()
	path := filepath.Join(w.Dir, "lost.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`
web = service("web", image = %q, replicas = 6, reschedule_after = "1h",
    ports = [port(8888, publish = 9090), port(8888, publish = 9091, protocol = "http")], env = {"TAG": "v1"},
    stop_grace = "1s", health = health.http("/health", port = 8888, interval = "100ms"),
    update = rollout(monitor = "0s"))
stack("lost", services = [web])
`, e2e.Image)), 0o644))
	w.Orch(w.Hosts[0], "run", path)
	_, rest := w.Leader()
	gone := rest[0]
	asked := w.But(gone)
	l, kept := w.load(9090, 4, false, asked...), w.load(9091, 4, true, asked...)
	w.more(l, 300)
	w.more(kept, 300)
	e2e.Must(w.T, gone.Cut())
	w.Eventually("it is given up", func() bool { return w.status(gone) == "down" })
	w.more(l, 300)
	w.more(kept, 300)
	w.Doctor(asked[0]).Finds("service lost/web: only 4 of its 6 tasks are ready")
	e2e.Must(w.T, gone.Heal())
	w.Whole()
	w.more(l, 300)
	for name, l := range map[string]*load{"tcp, a connection each": l, "http, connections kept": kept} {
		l.stop()
		l.work.Wait()
		w.Logf("%s: %d requests, %d failed: %v; the slowest took %s", name, l.asked.Load(), l.failed.Load(), l.why,
			time.Duration(l.slowest.Load()))
		// Each client has one request in flight.
		if most := int64(len(asked) * 4); l.failed.Load() > most {
			w.Errorf("%s: %d requests were lost, which is more than were in flight (%d)", name, l.failed.Load(), most)
		}
	}
	w.Doctor(gone).Healed()
	w.Remove("lost")
}

// slowed: the data plane's process hangs on the host of a task that many clients use through other hosts. They are
// served as soon as it continues.
func (w *world) slowed() {
	w.Helper()
	path := filepath.Join(w.Dir, "slowed.star")
	e2e.Must(w.T, os.WriteFile(path, []byte(fmt.Sprintf(`stack("slowed", services = [service("web", image = %q,
    ports = [port(8888, publish = 9090)], env = {"TAG": "v1"}, reschedule_after = "1h", stop_grace = "1s",
    health = health.http("/health", port = 8888, interval = "100ms"), update = rollout(monitor = "0s"))])
`, e2e.Image)), 0o644))
	w.Orch(w.Hosts[0], "run", path)
	name := slices.Collect(maps.Values(w.Containers("slowed", w.Hosts...)))[0]
	slow := w.Hosts[slices.IndexFunc(w.Hosts, func(h *testhosts.Host) bool { return h.Name == name })]
	const clients = 200
	l := w.load(9090, clients, false, w.But(slow)...)
	began := time.Now()
	w.more(l, 4*clients)
	before := time.Since(began)
	e2e.Must(w.T, slow.Signal(syscall.SIGSTOP, "orch-proxy"))
	other := w.But(slow)[0]
	w.Doctor(other).Finds("node " + other.Name + ": a network check failed (relay to " + name)
	e2e.Must(w.T, slow.Signal(syscall.SIGCONT, "orch-proxy"))
	began = time.Now()
	w.more(l, 4*clients)
	w.Logf("%d requests took %s, and %s when it worked again", 4*clients, before, time.Since(began))
	l.stop()
	l.work.Wait()
	w.Logf("%d requests, %d failed: %v", l.asked.Load(), l.failed.Load(), l.why)
	if most := int64(2 * clients); l.failed.Load() > most {
		w.Errorf("%d requests were lost, which is more than were in flight (%d)", l.failed.Load(), most)
	}
	w.Doctor(other).Healed()
	w.Remove("slowed")
}

// status returns the status of a host's node.
func (w *world) status(h *testhosts.Host) string {
	var nodes []struct{ Name, Status string }
	w.Ask(w.But(h)[0], &nodes, "node", "ls")
	for _, n := range nodes {
		if n.Name == h.Name {
			return n.Status
		}
	}
	return ""
}

// judged: the rollout under load used the numbers that the nodes' own proxies counted.
func (w *world) judged() {
	w.Helper()
	out := w.Orch(w.Hosts[0], "rollout", "inspect", "front/web")
	for _, want := range []string{"requests", "error_rate 0 of", "p99"} {
		if !strings.Contains(out, want) {
			w.Errorf("orch rollout inspect doesn't show %q:\n%s", want, out)
		}
	}
}

// datagram sends a UDP request until a response comes, and returns the response's last line.
func (w *world) datagram(host string, port int) (tag string) {
	w.Helper()
	c, err := net.Dial("udp", net.JoinHostPort(host, fmt.Sprint(port)))
	e2e.Must(w.T, err)
	defer c.Close()
	b := make([]byte, 1500)
	w.Eventually("a datagram is answered", func() bool {
		if _, err := c.Write([]byte("?")); err != nil {
			return false
		}
		e2e.Must(w.T, c.SetReadDeadline(time.Now().Add(time.Second)))
		n, err := c.Read(b)
		if lines := strings.Fields(string(b[:max(n, 0)])); err == nil && len(lines) > 0 {
			tag = lines[len(lines)-1]
		}
		return tag != ""
	})
	return tag
}
