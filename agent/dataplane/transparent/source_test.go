package transparent

import (
	"maps"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
)

func TestSources(t *testing.T) {
	subnets := []netip.Prefix{netip.MustParsePrefix("10.192.0.1/24"), netip.MustParsePrefix("172.17.0.1/16")}
	const host, standIn = "invalid IP", "192.0.0.8"
	for _, c := range []struct {
		client         string
		unrouted       bool
		local, relayed string
	}{
		{client: "203.0.113.7", local: "203.0.113.7", relayed: "203.0.113.7"},
		{client: "192.168.1.7", local: "192.168.1.7", relayed: "192.168.1.7"},
		{client: "203.0.113.7", unrouted: true, local: standIn, relayed: standIn},
		{client: "2001:db8::7", local: standIn, relayed: standIn},
		{client: "127.0.0.1", local: host, relayed: standIn},
		{client: "::1", local: host, relayed: standIn},
		{client: "10.192.0.7", local: host, relayed: standIn},
		{client: "172.17.0.2", local: standIn, relayed: standIn},
		{client: "0.0.0.0", local: standIn, relayed: standIn},
		{client: "unknown", local: standIn, relayed: standIn},
	} {
		client, _ := netip.ParseAddr(c.client)
		target := &api.Target{Address: "10.192.0.5:25", Transparent: true, Unrouted: c.unrouted}
		local, relayed := choose(client, target, false, subnets), choose(client, target, true, subnets)
		if local.String() != c.local || relayed.String() != c.relayed {
			t.Errorf("%+v: %s, and %s if it is relayed", c, local, relayed)
		}
	}
}

func TestABridgeToALANHasClients(t *testing.T) {
	all := containerBridges([]netlink.Link{
		&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 2, MasterIndex: 3}},
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: 3}},
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Index: 4}},
		&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Index: 5, MasterIndex: 4}},
		&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Index: 6, MasterIndex: 4}},
	})
	maps.DeleteFunc(all, func(_ int, is bool) bool { return !is })
	if got := slices.Collect(maps.Keys(all)); !slices.Equal(got, []int{4}) {
		t.Errorf("got the links %v", got)
	}
}
