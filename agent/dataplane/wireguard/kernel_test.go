package wireguard

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
	"orch/internal/testneed"
)

const insideNamespace = "ORCH_TEST_INSIDE_NAMESPACE"

// A node follows 20 peers that move at once, which is more than wgctrl sends to the kernel in one message.
func TestKernelPeersMoveAtOnce(t *testing.T) {
	if os.Getenv(insideNamespace) == "" {
		runInNamespace(t)
		return
	}
	setUp(t, "lo")
	hub := openAt(t, "hub", 4749)
	nodes := make([]*Mesh, 20)
	for i := range nodes {
		nodes[i] = openAt(t, fmt.Sprint(i), 0)
	}
	for _, firstPort := range []int{5000, 6000} {
		var peers []*api.MeshPeer
		for i, n := range nodes {
			// The nodes aren't told the hub's endpoint, so it has to start the handshakes.
			n.port = firstPort + i
			err := n.create()
			if err == nil {
				_, err = n.configure(n.keys.used, []*api.MeshPeer{{Key: hub.Key(), Address: "10.192.0.1"}})
			}
			if err != nil {
				t.Fatal(err)
			}
			setUp(t, n.Device())
			peers = append(peers, &api.MeshPeer{
				Key: n.Key(), Address: fmt.Sprintf("10.192.1.%d", i+1), Endpoint: fmt.Sprintf("127.0.0.1:%d", n.port),
			})
		}
		if err := hub.Set("10.192.0.1", hub.Key(), peers); err != nil {
			t.Fatal(err)
		}
		expectPeers(t, hub, peers)
		awaitHandshakes(t, hub)
	}
}

// runInNamespace runs the calling test again in a network namespace of its own, if the kernel has WireGuard.
func runInNamespace(t *testing.T) {
	testneed.Root(t)
	kind, err := kindOf(Name(t.TempDir()))
	testneed.Machine(t, "the kernel module wireguard", err == nil && kind == "kernel")
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), insideNamespace+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func openAt(t *testing.T, name string, port int) *Mesh {
	t.Helper()
	m, err := Open(t.TempDir(), name, port)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func setUp(t *testing.T, device string) {
	t.Helper()
	link, err := netlink.LinkByName(device)
	if err == nil {
		err = netlink.LinkSetUp(link)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// expectPeers checks that a device has exactly these peers, each with its endpoint, address and keepalive.
func expectPeers(t *testing.T, m *Mesh, peers []*api.MeshPeer) {
	t.Helper()
	d, err := m.device()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, p := range d.Peers {
		got[p.PublicKey.String()] = fmt.Sprint(p.Endpoint, " ", p.PersistentKeepaliveInterval)
		for _, a := range p.AllowedIPs {
			got[p.PublicKey.String()] += " " + a.String()
		}
	}
	var wrong []error
	for _, p := range peers {
		if want := fmt.Sprint(p.Endpoint, " ", keepalive, " ", p.Address, "/32"); got[p.Key] != want {
			wrong = append(wrong, fmt.Errorf("got %q, want %q", got[p.Key], want))
		}
	}
	if len(wrong) > 0 || len(got) != len(peers) {
		t.Fatalf("the device has %d peers, want %d\n%v", len(got), len(peers), errors.Join(wrong...))
	}
}

// awaitHandshakes waits until a device has a session with each peer. A peer that has moved starts without one.
func awaitHandshakes(t *testing.T, m *Mesh) {
	t.Helper()
	for tick, timeout := time.Tick(50*time.Millisecond), time.After(2*time.Minute); ; {
		all, err := m.Peers()
		if err == nil && !slices.ContainsFunc(all, func(p PeerState) bool { return p.Handshake.IsZero() }) {
			return
		}
		select {
		case <-tick:
		case <-timeout:
			t.Fatalf("some peers have no handshake: %v, %v", all, err)
		}
	}
}
