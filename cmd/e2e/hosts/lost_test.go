package hosts

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"orch/cmd/e2e"
	"orch/cmd/internal/testhosts"
)

//orch:covers agent/dataplane engine/dispatch

const pairText = `
def server(name, node, ports, **more):
    return service(name, image = %q, constraints = ["node.hostname == " + node], ports = ports, stop_grace = "1s",
        health = health.http("/health", port = 8888, interval = "200ms"), update = rollout(monitor = "0s"), **more)
stack("pair", services = [
    server("asker", "n1", [port(8888, publish = 9093, mode = "host")]),
    server("db", "n3", [port(8888, publish = 9094, protocol = "tcp")], routes = [route("db.test", tls = "internal")]),
])
`

// newPair returns a cluster with a client on the first host and its server on the third.
func newPair(t *testing.T) *world {
	w := &world{World: e2e.NewWorld(t)}
	path := filepath.Join(w.Dir, "pair.star")
	e2e.Must(t, os.WriteFile(path, fmt.Appendf(nil, pairText, e2e.Image), 0o644))
	w.Orch(w.Hosts[0], "run", path)
	return w
}

// onlyTask returns the folder in /proc of the only task on a host.
func (w *world) onlyTask(h *testhosts.Host) string {
	pid, err := e2e.On(w.T, h, "sh", "-c", "docker inspect -f '{{.State.Pid}}' $(docker ps -q)").Output()
	e2e.Must(w.T, err)
	return h.Path("/proc/" + strings.TrimSpace(string(pid)))
}

// dialFromTask connects from the network namespace of the only task on a host, without keepalives.
func (w *world) dialFromTask(h *testhosts.Host, address string) (c net.Conn) {
	ns, err := netns.GetFromPath(w.onlyTask(h) + "/ns/net")
	e2e.Must(w.T, err)
	defer ns.Close()
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with the goroutine
		if err = netns.Set(ns); err == nil {
			c, err = (&net.Dialer{KeepAlive: -1}).DialContext(w.Context(), "tcp", address)
		}
		done <- err
	}()
	e2e.Must(w.T, <-done)
	return c
}

// Idle connections outlast agents and leaders, but are reset when the host of their task is lost.
func TestConnectionsToALostTask(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	client, other, server := w.Hosts[0], w.Hosts[1], w.Hosts[2]
	virtual, _ := w.from(client, "lookup", "name", "db")
	published, err := (&net.Dialer{KeepAlive: -1}).DialContext(t.Context(), "tcp", other.Addr+":9094")
	e2e.Must(t, err)
	all := map[string]net.Conn{"service address": w.dialFromTask(client, virtual+":8888"), "published port": published}
	work := func(when string) {
		for name, c := range all {
			e2e.Must(t, c.SetDeadline(time.Now().Add(e2e.Awaited)))
			fmt.Fprint(c, "GET /health HTTP/1.1\r\nHost: db\r\n\r\n")
			if _, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil {
				t.Fatalf("%s, at the %s: %v", when, name, err)
			}
		}
	}
	work("at first")
	leader, _ := w.Leader()
	for _, h := range slices.Compact([]*testhosts.Host{leader, client}) {
		w.Kill(h)
		w.Start(h)
		w.Whole()
		work("after a restart on " + h.Name)
	}

	// The client's node probes a task that is unreachable only because its agent is away, and keeps doing so.
	task := w.onlyTask(server)
	probes := func() (n int) {
		counters := e2e.Read(t, task+"/net/snmp")
		_, err := fmt.Sscan(counters[strings.LastIndex(counters, "Udp:"):], new(string), new(int), &n) // NoPorts
		e2e.Must(t, err)
		return n
	}
	before := probes()
	w.Kill(server)
	w.Eventually("the task is probed", func() bool { return probes() >= before+3 })
	work("without the server's agent")
	w.Start(server)
	w.Doctor(other).Healed()
	work("after the server's agent is back")

	e2e.Must(t, server.Cut())
	for name, c := range all {
		if _, err := io.ReadAll(c); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.ECONNABORTED) {
			t.Errorf("the connection at the %s ends with %v, not with a reset", name, err)
		}
		c.Close()
	}
	w.Doctor(other).Finds("node n3: it has been down")

	// The lost node is removed while DNS still points at it.
	e2e.Must(t, e2e.On(t, other, "sh", "-c", "echo "+server.Addr+" db.test >>/etc/hosts").Run())
	out, err := w.Command(other, "node", "rm", "n3").CombinedOutput()
	e2e.Must(t, err)
	e2e.Says(t, string(out), "DNS still points at n3 for db.test", "no engine may fail")
}

// While a node recovers from a restart of Docker or from a boot, the doctor doesn't send anyone to their firewall.
func TestRestartsAreNotBlamedOnFirewalls(t *testing.T) {
	t.Parallel()
	w := newPair(t)
	server := w.Hosts[2]
	// The doctor runs without a pause, as a recovery is soon over.
	heals := func(after string) {
		for end := time.Now().Add(e2e.Awaited); ; {
			out, err := w.Command(w.Hosts[0], "doctor").CombinedOutput()
			if err == nil {
				return
			}
			if strings.Contains(string(out), "firewall") || time.Now().After(end) {
				t.Fatalf("after %s:\n%s", after, out)
			}
		}
	}
	heals("the first release")
	e2e.Must(t, server.RestartDocker(t.Context()))
	heals("a restart of Docker")

	// Other nodes know the cause, too. Here it is a filter that keeps the recovery from ending before they check.
	filter := " INPUT -p tcp --dport 4748 -j DROP"
	w.shellOn(server, "iptables -I"+filter)
	e2e.Must(t, server.RestartDocker(t.Context()))
	w.Doctor(w.Hosts[0]).Finds("Docker has just stopped or started on n3")
	w.shellOn(server, "iptables -D"+filter)

	e2e.Must(t, server.Crash())
	w.Eventually("it is down", func() bool {
		out, _ := w.Command(w.Hosts[0], "node", "ls").Output() // it fails during an election
		return strings.Contains(string(out), " down ")
	})
	e2e.Must(t, server.Boot(t.Context()))
	w.Start(server)
	heals("a boot")
}
