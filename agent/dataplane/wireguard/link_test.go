package wireguard

import (
	"fmt"
	"net"
	"runtime"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"orch/engine/api"
	"orch/internal/testneed"
)

// Addresses and routes that a device already has aren't written again: each write would be
// announced, and each announcement would set up the device again.
func TestAddressesAreWrittenOnce(t *testing.T) {
	testneed.Root(t)
	runtime.LockOSThread() // never unlocked: the thread's namespace ends with it
	ns, err := netns.New()
	if err != nil {
		t.Fatal(err)
	}
	ns.Close()
	m := &Mesh{name: "mesh"}
	if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: m.name}}); err != nil {
		t.Fatal(err)
	}
	peers := func(last ...int) (all []*api.MeshPeer) {
		for _, n := range last {
			all = append(all, &api.MeshPeer{Address: fmt.Sprintf("10.192.0.%d", n)})
		}
		return all
	}
	routes, done := make(chan netlink.RouteUpdate, 64), make(chan struct{})
	defer close(done)
	set := func(peers []*api.MeshPeer) {
		t.Helper()
		if err := m.setUpLink(net.IPv4(10, 192, 0, 1), peers); err != nil {
			t.Fatal(err)
		}
	}
	set(peers(2, 3))
	if err := netlink.RouteSubscribe(routes, done); err != nil {
		t.Fatal(err)
	}
	set(peers(2, 3))
	set(peers(2, 4))
	// The first announcements are those of the change.
	seen := ""
	for range 2 {
		r := <-routes
		seen += fmt.Sprint(r.Type == unix.RTM_NEWROUTE, " ", r.Dst, "; ")
	}
	if want := "true 10.192.0.4/32; false 10.192.0.3/32; "; seen != want {
		t.Errorf("announced: %s, want %s", seen, want)
	}
	link, err := netlink.LinkByName(m.name)
	if err != nil {
		t.Fatal(err)
	}
	if a := link.Attrs(); a.MTU != MTU || a.Flags&net.FlagUp == 0 {
		t.Errorf("its MTU is %d, its flags %s", a.MTU, a.Flags)
	}
}
