package overlay

import (
	"log/slog"
	"runtime"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/testneed"
)

// inNamespace moves the test to a new network namespace, which ends with its thread.
func inNamespace(t *testing.T) {
	testneed.Root(t)
	runtime.LockOSThread() // never unlocked: the thread isn't used again
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	ns.Close()
	if err := netlink.LinkSetUp(link(t, "lo")); err != nil {
		t.Fatal(err)
	}
}

func link(t *testing.T, name string) netlink.Link {
	t.Helper()
	l, err := netlink.LinkByName(name)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// noMesh is a mesh that needs no device.
type noMesh struct{}

func (noMesh) Device() string { return "orchw-test" }

func (noMesh) Set(string, string, []*api.MeshPeer) error { return nil }

type noFirewall struct{}

func (noFirewall) RestrictPort(uint16, string) error { return nil }

// announced returns the names of the links that the kernel announces while do runs.
func announced(t *testing.T, do func()) (names []string) {
	t.Helper()
	links, done := make(chan netlink.LinkUpdate, 64), make(chan struct{})
	defer close(done)
	if err := netlink.LinkSubscribe(links, done); err != nil {
		t.Fatal(err)
	}
	do()
	last := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "last"}}
	if err := netlink.LinkAdd(last); err != nil {
		t.Fatal(err)
	}
	for l := range links {
		if l.Attrs().Name == last.Name {
			break
		}
		names = append(names, l.Attrs().Name)
	}
	if err := netlink.LinkDel(last); err != nil {
		t.Fatal(err)
	}
	return names
}

// Run reacts to announcements of links with a resync. If a resync that changes nothing were
// announced itself, Run would never rest.
func TestResyncWithoutChangesIsSilent(t *testing.T) {
	inNamespace(t)
	const vni = 7
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: Bridge(vni)}}
	if err := netlink.LinkAdd(bridge); err != nil {
		t.Fatal(err)
	}
	o := &Overlay{Mesh: noMesh{}, Firewall: noFirewall{}, Logger: slog.New(slog.NewTextHandler(t.Output(), nil))}
	made := announced(t, func() {
		o.Overlay(&api.Overlay{HostAddress: "127.0.0.1", Networks: []*api.OverlayNetwork{
			{Id: "s/a", Vni: vni, Mtu: 1450, Neighbours: []*api.Neighbour{{Address: "10.1.0.9", Host: "127.0.0.2"}}},
		}})
	})
	if !slices.Contains(made, device(vni)) || len(o.Errors()) > 0 {
		t.Fatalf("created %q: %v", made, o.Errors())
	}
	if again := announced(t, o.resync); len(again) > 0 {
		t.Errorf("a resync without changes is announced by %q", again)
	}
	// Changes by other programs are still reverted.
	vxlan := link(t, device(vni))
	if err := netlink.LinkSetFlood(vxlan, true); err != nil {
		t.Fatal(err)
	}
	if err := netlink.LinkSetDown(vxlan); err != nil {
		t.Fatal(err)
	}
	o.resync()
	if is, err := netlink.LinkGetProtinfo(vxlan); err != nil || is.Flood || is.Learning || !is.NeighSuppress {
		t.Errorf("after a resync: %+v, %v", is, err)
	}
	if flags := link(t, device(vni)).Attrs().RawFlags; flags&unix.IFF_UP == 0 {
		t.Error("after a resync it is down")
	}
	for _, bridges := range [][]string{{Bridge(vni + 1)}, {Bridge(vni)}} {
		links, err := netlink.LinkList()
		if err == nil {
			err = Disconnect(links, bridges)
		}
		if _, gone := netlink.LinkByName(device(vni)); err != nil || (gone != nil) != (bridges[0] == bridge.Name) {
			t.Errorf("disconnecting %s: %v; the device of %s: %v", bridges, err, bridge.Name, gone)
		}
	}
}
