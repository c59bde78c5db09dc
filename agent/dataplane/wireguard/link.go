package wireguard

import (
	"fmt"
	"net"
	"slices"

	"github.com/vishvananda/netlink"

	"orch/engine/api"
)

// setUpLink gives the device its address and routes its peers. It writes only settings that
// differ: the kernel announces every write, and Overlay.Run would set up the device again each
// time.
func (m *Mesh) setUpLink(self net.IP, peers []*api.MeshPeer) error {
	link, err := netlink.LinkByName(m.name)
	if err != nil {
		return err
	}
	if link.Attrs().MTU != MTU {
		if err := netlink.LinkSetMTU(link, MTU); err != nil {
			return err
		}
	}
	own := &net.IPNet{IP: self, Mask: net.CIDRMask(32, 32)}
	there, err := netlink.AddrList(link, netlink.FAMILY_V4)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(there, func(a netlink.Addr) bool { return a.IPNet.String() == own.String() }) {
		if err := netlink.AddrReplace(link, &netlink.Addr{IPNet: own}); err != nil {
			return err
		}
	}
	if link.Attrs().Flags&net.FlagUp == 0 {
		if err := netlink.LinkSetUp(link); err != nil {
			return err
		}
	}
	return m.route(link, self, peers)
}

// route routes the peers' addresses to the device, and removes all other routes to it.
func (m *Mesh) route(link netlink.Link, self net.IP, peers []*api.MeshPeer) error {
	there, err := netlink.RouteList(link, netlink.FAMILY_V4)
	if err != nil {
		return err
	}
	routed := map[string]bool{}
	wanted := map[string]bool{}
	for _, r := range there {
		if r.Dst != nil && r.Src.Equal(self) {
			routed[r.Dst.String()] = true
		}
	}
	for _, p := range peers {
		dst := &net.IPNet{IP: net.ParseIP(p.Address).To4(), Mask: net.CIDRMask(32, 32)}
		if dst.IP == nil {
			continue
		}
		wanted[dst.String()] = true
		if routed[dst.String()] {
			continue
		}
		r := &netlink.Route{LinkIndex: link.Attrs().Index, Dst: dst, Src: self, Scope: netlink.SCOPE_LINK}
		if err := netlink.RouteReplace(r); err != nil {
			return fmt.Errorf("cannot route to %s: %w", p.Address, err)
		}
	}
	for _, r := range there {
		if r.Dst != nil && !wanted[r.Dst.String()] {
			_ = netlink.RouteDel(&r)
		}
	}
	return nil
}
