package dataplane

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/overlay"
	"orch/agent/dataplane/sockets"
	"orch/engine/api"
)

// devices are the links and IPv4 addresses of a network namespace.
type devices struct {
	links     []netlink.Link
	addresses []netlink.Addr
}

// readDevices reads the calling thread's namespace. It fails if the devices change meanwhile.
func readDevices() (devices, error) {
	links, err := netlink.LinkList()
	if err != nil {
		return devices{}, err
	}
	addresses, err := netlink.AddrList(nil, netlink.FAMILY_V4)
	return devices{links, addresses}, err
}

// named returns the link with a name, or nil.
func (d devices) named(name string) *netlink.LinkAttrs {
	for _, l := range d.links {
		if l.Attrs().Name == name {
			return l.Attrs()
		}
	}
	return nil
}

// at returns the link with an index, or nil.
func (d devices) at(index int) *netlink.LinkAttrs {
	for _, l := range d.links {
		if l.Attrs().Index == index {
			return l.Attrs()
		}
	}
	return nil
}

// holderOf returns the link that has an address, or nil.
func (d devices) holderOf(address string) *netlink.LinkAttrs {
	for _, a := range d.addresses {
		if a.IP.String() == address {
			return d.at(a.LinkIndex)
		}
	}
	return nil
}

// workingPorts counts the veths on a bridge that are up at both ends.
func (d devices) workingPorts(bridge *netlink.LinkAttrs) (count int) {
	for _, l := range d.links {
		hasCarrier := l.Attrs().RawFlags&unix.IFF_LOWER_UP != 0
		if l.Type() == "veth" && l.Attrs().MasterIndex == bridge.Index && hasCarrier {
			count++
		}
	}
	return count
}

func isDown(link *netlink.LinkAttrs) bool { return link.Flags&net.FlagUp == 0 }

// readLinkPaths returns the path of each attachment, or none if the host's devices can't be read.
func readLinkPaths(all []endpoints.Attachment, probes []endpoints.Probe) (paths []linkPath) {
	host, err := readDevices()
	if err != nil {
		return nil
	}
	isFixed := readFixedNeighbours()
	tasksOn := map[string]int{}
	for _, a := range all {
		tasksOn[a.Network.Id]++
	}
	for _, a := range all {
		path := linkPath{Attachment: a}
		bridge := host.named(overlay.Bridge(a.Network.Vni))
		path.readBridge(host, bridge)
		if path.bridgeFault() == "" {
			// Entering every task's namespace in every check would be slow. Unless the bridge lacks a port, only the
			// tasks whose probes enter theirs anyway are examined.
			isProber := slices.ContainsFunc(probes, func(p endpoints.Probe) bool { return p.Task == a.Task })
			if isProber || host.workingPorts(bridge) < tasksOn[a.Network.Id] {
				path.readInterface(host, bridge)
			}
			path.readRoute(host, bridge)
			path.hasFixedNeighbour = isFixed[neighbour{bridge.Index, a.Address}]
		}
		paths = append(paths, path)
	}
	return paths
}

// neighbour is an address on the link with an index.
type neighbour struct {
	link    int
	address string
}

// readFixedNeighbours returns the permanent entries of the host's ARP table.
func readFixedNeighbours() map[neighbour]bool {
	isFixed := map[neighbour]bool{}
	entries, _ := netlink.NeighList(0, netlink.FAMILY_V4) // entries that can't be read explain nothing
	for _, e := range entries {
		if e.State&unix.NUD_PERMANENT != 0 {
			isFixed[neighbour{e.LinkIndex, e.IP.String()}] = true
		}
	}
	return isFixed
}

func (p *linkPath) readBridge(host devices, bridge *netlink.LinkAttrs) {
	if bridge == nil {
		p.isBridgeMissing = true
		return
	}
	p.isBridgeDown = isDown(bridge)
	p.isGatewayMissing = !slices.ContainsFunc(host.addresses, func(a netlink.Addr) bool {
		return a.LinkIndex == bridge.Index && a.IP.String() == api.Gateway(p.Network.Subnet)
	})
}

func (p *linkPath) readInterface(host devices, bridge *netlink.LinkAttrs) {
	var task devices
	err := sockets.InNamespace(p.Namespace, func() (err error) {
		task, err = readDevices()
		return err
	})
	if err != nil {
		return // the task has ended
	}
	inner := task.holderOf(p.Address)
	if inner == nil {
		p.isAddressMissing = true
		return
	}
	p.isInterfaceDown = isDown(inner)
	veth := host.at(inner.ParentIndex)
	if veth == nil || veth.ParentIndex != inner.Index {
		return // the task has moved its address to a device of its own, as one that runs a virtual machine does
	}
	p.veth = veth.Name
	p.isVethDown = isDown(veth)
	p.isVethDetached = veth.MasterIndex != bridge.Index
}

// readRoute looks up the route that the replies of the DNS server take to the task.
func (p *linkPath) readRoute(host devices, bridge *netlink.LinkAttrs) {
	reply := &netlink.RouteGetOptions{SrcAddr: net.ParseIP(api.Gateway(p.Network.Subnet)), FIBMatch: true}
	routes, err := netlink.RouteGetWithOptions(net.ParseIP(p.Address), reply)
	switch {
	case errors.Is(err, unix.ENETUNREACH):
		p.detour = &detour{}
	case isRefusedRoute(err):
		p.detour = &detour{isRefused: true}
	case err == nil && len(routes) > 0 && routes[0].LinkIndex != bridge.Index:
		route := routes[0]
		p.detour = &detour{prefix: netip.PrefixFrom(netip.IPv4Unspecified(), 0), table: route.Table}
		if prefix, err := netip.ParsePrefix(route.Dst.String()); err == nil { // a default route may have none
			p.detour.prefix = prefix
		}
		if device := host.at(route.LinkIndex); device != nil {
			p.detour.device = device.Name
		}
	}
}

// isRefusedRoute reports whether the lookup of a route has ended at one of the types blackhole, unreachable and
// prohibit.
func isRefusedRoute(err error) bool {
	return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.EACCES)
}
