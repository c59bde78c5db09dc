package endpoints

import (
	"maps"
	"net"
	"slices"
	"strconv"

	"orch/engine/api"
)

// internal returns the cluster's internal networks, whether or not tasks here are on them.
// inside are the routes inside this host: on a network's gateway they lead to services whose
// tasks are processes, which are part of the network.
func (t *table) internal(inside []*api.Route) (all []*api.InternalNetwork) {
	open := openPorts(inside)
	for _, id := range slices.Sorted(maps.Keys(t.networks)) {
		if n := t.networks[id]; n.Internal {
			gateway := api.Gateway(n.Subnet)
			all = append(all, &api.InternalNetwork{Vni: n.Vni, Gateway: gateway, Open: open[gateway]})
		}
	}
	return all
}

// blockedFromLinkLocal returns the VNIs of the networks that may not reach link-local addresses, and for each address
// of a node's tasks whether that applies to it.
func (t *table) blockedFromLinkLocal(node string) (networks []uint32, tasks map[string]bool) {
	for _, n := range t.networks {
		if n.BlocksLinkLocal {
			networks = append(networks, n.Vni)
		}
	}
	tasks = map[string]bool{}
	for _, e := range t.byNode[node] {
		for _, address := range e.Addresses {
			tasks[address] = tasks[address] || e.BlocksLinkLocal
		}
	}
	return networks, tasks
}

// inbound returns the traffic that arrives at a node on the bridges of its networks and through the mesh.
func (t *table) inbound(node string, inside []*api.Route, meshed bool) *api.Inbound {
	in := &api.Inbound{Meshed: meshed}
	open := openPorts(inside)
	_, port, _ := net.SplitHostPort(t.nodes[node].GetRelay())
	if n, err := strconv.ParseUint(port, 10, 16); err == nil {
		in.RelayPort = uint32(n)
	}
	for _, id := range t.networksOn(node) {
		n := t.networks[id]
		gateway := api.Gateway(n.Subnet)
		in.Networks = append(in.Networks,
			&api.InboundNetwork{Vni: n.Vni, Gateway: gateway, Open: open[gateway], Internal: n.Internal})
	}
	return in
}

// openPorts returns the ports of routes by the address that they listen on.
func openPorts(routes []*api.Route) map[string][]*api.OpenPort {
	open := map[string][]*api.OpenPort{}
	for _, r := range routes {
		open[r.HostIp] = append(open[r.HostIp], &api.OpenPort{Udp: r.Protocol == api.ProtocolUDP, Port: r.Port})
	}
	return open
}
