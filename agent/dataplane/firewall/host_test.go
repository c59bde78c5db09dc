package firewall

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
	"orch/internal/testneed"
)

// hostScript gives a test's process its own /etc, /run and /var/log, and then runs it. $1 is an empty folder.
const hostScript = `
mount --make-rprivate /
mount -t proc proc /proc
mount -t tmpfs tmpfs "$1"
mkdir "$1/upper" "$1/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/upper,workdir=$1/work" /etc
mount -t tmpfs -o mode=755 tmpfs /run
mount -t tmpfs tmpfs /var/log
ip link set lo up
shift
exec "$@"`

const insideHost = "ORCH_TEST_INSIDE_HOST"

// host is a machine with real firewall programs. It has the networks 7 (internal) and 8, with two tasks each, another
// node behind the mesh's device, and a stranger on its uplink.
type host struct {
	*testing.T
	*place
	internal, task, node, stranger *place
}

const testMesh = "orchw0000test"

// newHost runs the calling test again in network, mount and PID namespaces of its own, so that its firewalls never
// touch the machine. It returns the host there, and nil in the original process.
func newHost(t *testing.T, programs ...string) *host {
	if os.Getenv(insideHost) == "" {
		runInside(t, programs)
		return nil
	}
	if os.Getpid() != 1 {
		t.Fatalf("%s is set outside of a test's namespaces", insideHost)
	}
	h := &host{T: t, place: &place{do: func(f func() error) error { return f() }}}
	h.internal = h.place.task(t, "orb000007", "10.7.0.1", "10.7.0.9")
	h.task = h.place.task(t, "orb000008", "10.8.0.1", "10.8.0.9")
	h.node = h.place.task(t, testMesh, "10.9.0.1", "10.9.0.9")
	h.stranger = h.place.task(t, "uplink", "192.0.2.1", "192.0.2.9")
	for _, n := range []int{7, 8} {
		h.neighbour(fmt.Sprintf("orb%06x", n), fmt.Sprintf("10.%d.0.10/24", n)).listen(t, 80)
	}
	h.stranger.listen(t, 80)
	h.listen(t, 53, 4748, 9000, 20001)
	h.echo(53, 4751)
	h.sh("echo 1 >/proc/sys/net/ipv4/ip_forward")
	return h
}

func runInside(t *testing.T, programs []string) {
	testneed.Time(t)
	testneed.Root(t)
	testneed.Programs(t, append(programs, "ip", "mount")...)
	t.Parallel()
	only := "-test.run=^" + strings.ReplaceAll(t.Name(), "/", "$/^") + "$"
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", hostScript, "sh", t.TempDir(), os.Args[0], only)
	cmd.Env = append(os.Environ(), insideHost+"=1", "DBUS_SYSTEM_BUS_ADDRESS=unix:path=/run/dbus/system_bus_socket")
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID,
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// neighbour adds a task to a bridge.
func (h *host) neighbour(bridge, address string) *place {
	p := newPlace(h.T)
	h.must(h.T, func() error {
		b, err := netlink.LinkByName(bridge)
		if err != nil {
			return err
		}
		return netlink.LinkAdd(&netlink.Veth{
			LinkAttrs: netlink.LinkAttrs{Name: bridge + "q", MasterIndex: b.Attrs().Index, Flags: net.FlagUp},
			PeerName:  "eth0", PeerNamespace: netlink.NsFd(p.ns),
		})
	})
	p.must(h.T, func() error { return addr("eth0", address) })
	p.must(h.T, func() error { return up("eth0") })
	return p
}

// echo returns the datagrams for some ports to their senders.
func (h *host) echo(ports ...int) {
	for _, port := range ports {
		c, err := net.ListenUDP("udp4", &net.UDPAddr{Port: port})
		if err != nil {
			h.Fatal(err)
		}
		h.Cleanup(func() { c.Close() })
		go func() { // ends with the socket
			for {
				_, from, err := c.ReadFrom(make([]byte, 1))
				if err != nil {
					return
				}
				_, _ = c.WriteTo([]byte{0}, from)
			}
		}()
	}
}

// sh runs a script and returns its output.
func (h *host) sh(script string) string {
	h.Helper()
	out, err := exec.CommandContext(h.Context(), "sh", "-ec", script).CombinedOutput()
	if err != nil {
		h.Fatalf("%s: %v\n%s", script, err, out)
	}
	return string(out)
}

var testTraffic = &api.Inbound{Meshed: true, RelayPort: 4748, Networks: []*api.InboundNetwork{
	{Vni: 7, Gateway: "10.7.0.1", Internal: true},
	{Vni: 8, Gateway: "10.8.0.1", Open: []*api.OpenPort{{Port: 20001}}},
}}

// agent returns the admission of a new agent process, which runs until stop is called.
func (h *host) agent() (a *Admission, stop func()) {
	log := slog.New(slog.NewTextHandler(h.Output(), nil))
	bridge := func(vni uint32) string { return fmt.Sprintf("orb%06x", vni) }
	f := &Firewall{Table: testMesh, Bridge: bridge, Logger: log}
	a = &Admission{Firewall: f, Mesh: testMesh, VXLANPort: 4751, Logger: log}
	f.Internal([]*api.InternalNetwork{{Vni: 7, Gateway: "10.7.0.1"}})
	ctx, cancel := context.WithCancel(h.Context())
	var work sync.WaitGroup
	work.Go(func() { a.Run(ctx) })
	stop = func() { cancel(); work.Wait() }
	h.Cleanup(stop)
	return a, stop
}

// flow is a connection, or with "udp4" a datagram and its reply.
type flow struct {
	from             *place
	network, address string
}

func (f flow) passes() bool {
	const timeout = 200 * time.Millisecond // dropped packets only show as a timeout
	return nil == f.from.do(func() error {
		c, err := net.DialTimeout(f.network, f.address, timeout)
		if err != nil {
			return err
		}
		defer c.Close()
		if f.network == "udp4" {
			_ = c.SetDeadline(time.Now().Add(timeout))
			_, _ = c.Write([]byte{0})
			_, err = c.Read(make([]byte, 1))
		}
		return err
	})
}

// eventually waits until a condition holds.
func (h *host) eventually(what string, holds func() bool) {
	h.Helper()
	tick, timeout := time.Tick(20*time.Millisecond), time.After(time.Minute)
	for !holds() {
		select {
		case <-tick:
		case <-timeout:
			h.Fatalf("timed out: %s", what)
		}
	}
}

func (h *host) admits(when string, flows []flow) {
	h.Helper()
	for _, f := range flows {
		h.eventually(fmt.Sprintf("%s, %s %s passes", when, f.network, f.address), f.passes)
	}
}

func (h *host) blocks(when string, flows []flow) {
	h.Helper()
	var work sync.WaitGroup
	for i, f := range flows {
		work.Go(func() {
			if f.passes() {
				h.Errorf("%s, flow %d passes: %s %s", when, i, f.network, f.address)
			}
		})
	}
	work.Wait()
}
