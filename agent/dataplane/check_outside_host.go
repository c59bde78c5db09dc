package dataplane

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"orch/agent/dataplane/endpoints"
	"orch/agent/dataplane/firewall"
	"orch/agent/dataplane/overlay"
	"orch/agent/task"
	"orch/engine/api"
)

// anywhere stands for the internet when a route is looked up. It is reserved (RFC 5737), and nothing is sent to it.
var anywhere = netip.MustParseAddr("203.0.113.1")

// checkDockerNAT reports if Docker's NAT rules are gone, and returns whether all is well. A connection to a witness
// can't show that: if the witness has tasks on the same network, its reply finds the task through the overlay.
func (p *Plane) checkDockerNAT(ctx context.Context, probes []endpoints.Probe, found report) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	defaultBridge := p.NATBridge()
	if defaultBridge == "" {
		return true // the daemon's settings say that it writes no such rules
	}
	bridges := []string{defaultBridge}
	for _, one := range probes {
		bridges = append(bridges, overlay.Bridge(one.Network.Vni))
	}
	lacking := p.networks.admission.WithoutDockerNAT(ctx, bridges...)
	if slices.Contains(lacking, defaultBridge) {
		//lint:ignore ST1005 Docker is a name
		found("", api.CheckFirewall, errors.New("Docker's NAT rule is missing on this node, so tasks can't reach "+
			"the internet: "+task.RestoreDockerRules), "")
		return false
	}
	for _, one := range probes {
		if bridge := overlay.Bridge(one.Network.Vni); slices.Contains(lacking, bridge) && p.isProbing(one.Task) {
			found("", api.CheckOutside, fmt.Errorf("tasks on %s can't reach the internet, because Docker's NAT rule "+
				"for %s is missing on this node: %s", one.Network.Id, bridge, task.RestoreDockerRules), "")
			return false
		}
	}
	return true
}

// checkOutsideSettings reports what is certain to stop tasks on their way to the internet, and returns whether there is
// no such thing. It stands in for an attempt to connect where no witness lies in that direction.
func (p *Plane) checkOutsideSettings(ctx context.Context, probes []endpoints.Probe, found report) (ok bool) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	exit := deviceTo(anywhere) // without a default route, tasks may still need the host's own networks
	for i, one := range probes {
		packet := packetOf(one, exit, netip.Addr{})
		path := readPath(packet, anywhere)
		// The first network stands for all here, because following each through the rules of all would be slow.
		if i == 0 {
			path.drop = p.networks.admission.ReadFilter(ctx).FindDrop(packet)
		}
		if cause := path.certainCause(); cause != "" && p.isProbing(one.Task) {
			err := fmt.Errorf("tasks on %s can't reach the outside: %s", one.Network.Id, cause)
			found("", api.CheckOutside, err, "")
			return false
		}
	}
	return true
}

// isProbing reports whether a task still stands for its network. The bridge and its rules are removed after the
// network's last task, which may end during a check.
func (p *Plane) isProbing(id string) bool {
	return slices.ContainsFunc(p.Probes(), func(one endpoints.Probe) bool { return one.Task == id })
}

// inspectPath returns all that this host can tell about the path from a task to an address.
func (p *Plane) inspectPath(ctx context.Context, from endpoints.Probe, to netip.Addr) outsidePath {
	packet := packetOf(from, deviceTo(to), to)
	admission := p.networks.admission
	path := readPath(packet, to)
	path.isDefaultExit = packet.Out == deviceTo(anywhere)
	path.isNATByDocker = p.NATBridge() != ""
	path.drop = admission.ReadFilter(ctx).FindDrop(packet)
	path.droppingChains = admission.ExplainForwarding()
	return path
}

func packetOf(from endpoints.Probe, exit string, to netip.Addr) firewall.Packet {
	address, _ := netip.ParseAddr(from.Address) // the engine has assigned it
	return firewall.Packet{In: overlay.Bridge(from.Network.Vni), Out: exit, From: address, To: to}
}

// readPath returns what the kernel's devices, settings and routes say about a packet to an address.
func readPath(packet firewall.Packet, to netip.Addr) outsidePath {
	path := outsidePath{bridge: packet.In, exit: packet.Out, from: packet.From, to: to}
	bridge, err := netlink.LinkByName(packet.In)
	if err != nil {
		return path // checkLinks reports a missing bridge
	}
	// The kernel goes by the device on which a packet arrives, and replies arrive on the exit. Writing ip_forward sets
	// the value of all devices, but each may have been changed since.
	for _, device := range []string{packet.In, packet.Out} {
		if device != "" && isOff("conf/"+device+"/forwarding") {
			path.notForwarding = device
			path.isForwardingOff = isOff("ip_forward")
			return path
		}
	}
	if packet.Out == "" {
		return path // the host has no route for its own packets either
	}
	arrival := &netlink.RouteGetOptions{IifIndex: bridge.Attrs().Index, SrcAddr: packet.From.AsSlice()}
	_, err = netlink.RouteGetWithOptions(to.AsSlice(), arrival)
	path.isUnrouted = isRefusedRoute(err) || errors.Is(err, unix.ENETUNREACH)
	return path
}

// isOff reports whether a setting below net.ipv4 is 0.
func isOff(setting string) bool {
	value, _ := os.ReadFile("/proc/sys/net/ipv4/" + setting) // one that can't be read isn't known to be off
	return strings.TrimSpace(string(value)) == "0"
}

// routeTo returns the route to an address in the network namespace of the calling thread.
func routeTo(address netip.Addr) (netlink.Route, error) {
	routes, err := netlink.RouteGet(address.AsSlice())
	if err != nil {
		return netlink.Route{}, err
	}
	if len(routes) == 0 {
		return netlink.Route{}, unix.ENETUNREACH
	}
	return routes[0], nil
}

func isOwnAddress(address netip.Addr) bool {
	route, err := routeTo(address)
	return err == nil && route.Type == unix.RTN_LOCAL
}

// deviceTo returns the name of the device through which this host reaches an address, or "" if it has no route.
func deviceTo(address netip.Addr) string {
	route, err := routeTo(address)
	if err != nil {
		return ""
	}
	link, err := netlink.LinkByIndex(route.LinkIndex)
	if err != nil {
		return ""
	}
	return link.Attrs().Name
}
