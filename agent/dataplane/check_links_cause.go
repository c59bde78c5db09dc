package dataplane

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/overlay"
	"orch/engine/api"
)

// linkPath is the state of each link between a task and its own host. Its zero values mean that no fault is known.
type linkPath struct {
	endpoints.Attachment

	isBridgeMissing, isBridgeDown, isGatewayMissing bool

	isAddressMissing bool   // no interface of the task has its address
	isInterfaceDown  bool   // the one that has it
	veth             string // the other end of that interface, on the host
	isVethDown       bool
	isVethDetached   bool // it isn't a port of the bridge

	hasFixedNeighbour bool // the host has a permanent ARP entry for the task, which orch only makes for remote ones

	detour *detour // nil: the host routes the task's address to the bridge
}

// detour is what the host does with packets for a task instead of sending them to its bridge.
type detour struct {
	isRefused bool         // a route or rule such as blackhole applies
	prefix    netip.Prefix // of the route that applies; zero: there is none
	device    string
	table     int
}

// fault returns the first broken link with its remedy, or "". All tasks that share a fault get the same text.
func (p linkPath) fault() string {
	// The bridge comes first, because its faults also detach veths and remove routes.
	if cause := p.bridgeFault(); cause != "" {
		return fmt.Sprintf("tasks on %s can't reach this host, because %s", p.Network.Id, cause)
	}
	if cause := p.interfaceFault(); cause != "" {
		return fmt.Sprintf("task %s is cut off from %s, because %s: run `orch service restart %s`",
			p.Task, p.Network.Id, cause, p.Service)
	}
	if p.detour != nil {
		return fmt.Sprintf("this host can't reach tasks on %s, because %s", p.Network.Id, p.routeFault())
	}
	if p.hasFixedNeighbour {
		return fmt.Sprintf("this host can't reach task %s, because it has a permanent ARP entry for its address: "+
			"on this node, run `ip neighbour del %s dev %s`", p.Task, p.Address, overlay.Bridge(p.Network.Vni))
	}
	return ""
}

func (p linkPath) bridgeFault() string {
	bridge := overlay.Bridge(p.Network.Vni)
	switch {
	case p.isBridgeMissing:
		return "their bridge " + bridge + " has been deleted: restart Docker on this node, " +
			"which restarts its containers"
	case p.isBridgeDown:
		return "their bridge is down: on this node, run `ip link set " + bridge + " up`"
	case p.isGatewayMissing:
		return fmt.Sprintf("their bridge has lost its address: on this node, run `ip address add %s/%d dev %s`",
			api.Gateway(p.Network.Subnet), p.subnet().Bits(), bridge)
	}
	return ""
}

func (p linkPath) interfaceFault() string {
	switch {
	case p.isAddressMissing:
		return "it no longer has an interface with the address " + p.Address
	case p.isInterfaceDown:
		return "its network interface is down"
	case p.isVethDown:
		return "its device " + p.veth + " on the host is down"
	case p.isVethDetached:
		return fmt.Sprintf("its device %s has left the bridge %s", p.veth, overlay.Bridge(p.Network.Vni))
	}
	return ""
}

func (p linkPath) routeFault() string {
	d := p.detour
	bridge := overlay.Bridge(p.Network.Vni)
	// In the main table, the bridge's own route would win against a wider one, such as the default route.
	isWider := d.table == unix.RT_TABLE_MAIN && d.prefix.Bits() < p.subnet().Bits()
	switch {
	case d.isRefused:
		return fmt.Sprintf("a route or rule rejects packets to their subnet %s: look for blackhole, unreachable and "+
			"prohibit in `ip rule` and `ip route show table all` on this node", p.Network.Subnet)
	case !d.prefix.IsValid() || isWider:
		return fmt.Sprintf("the route to their bridge is missing: on this node, run `ip route add %s dev %s`",
			p.Network.Subnet, bridge)
	}
	return fmt.Sprintf("the route `%s` overlaps their subnet %s and takes their packets away from %s: delete it on "+
		"this node, or if a VPN or another program needs it, give the network another `subnet`",
		d.route(), p.Network.Subnet, bridge)
}

// route returns the route as `ip route del` takes it.
func (d detour) route() string {
	text := d.prefix.String()
	if d.device != "" { // a route with several next hops has none
		text += " dev " + d.device
	}
	if d.table != unix.RT_TABLE_MAIN {
		text += fmt.Sprintf(" table %d", d.table)
	}
	return text
}

func (p linkPath) subnet() netip.Prefix {
	subnet, _ := netip.ParsePrefix(p.Network.Subnet) // the engine has assigned it
	return subnet
}
