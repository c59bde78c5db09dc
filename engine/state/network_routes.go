package state

import (
	"net/netip"
	"slices"

	"orch/engine/api"
)

// The routes in this file are those in the kernels of the hosts. A network's subnet should overlap none of them, or its
// host could no longer reach what is behind the route.
//
// There is one exception. A cloud or a VPN may route all of 10.0.0.0/8 to a gateway, which covers the whole pool. A
// subnet may lie within such a route if nothing else is free, as long as it contains no node's address.

// sharesRoutes is the command set since which a network may lie within a gateway's route, but has no node's address.
const sharesRoutes = 13

// takenSubnet is a range of addresses that a network or a node uses.
type takenSubnet struct {
	prefix netip.Prefix
	use    subnetUse
	user   string // the id of the network, or the name of a node that has the route
}

type subnetUse int

const (
	networkSubnet subnetUse = iota
	directRoute             // or a node's own address
	gatewayRoute            // often far larger than what is behind it
)

func (t takenSubnet) owner() string {
	if t.use == networkSubnet {
		return "network " + t.user
	}
	return "a route of node " + t.user
}

func subnetsOf(networks []*api.Network) (all []takenSubnet) {
	for _, n := range networks {
		all = append(all, takenSubnet{prefix: netip.MustParsePrefix(n.Subnet), use: networkSubnet, user: n.Id})
	}
	return all
}

// hostRoutes returns the IPv4 subnets of the hosts' own routes, each once, by the rules of a command set. A host's
// address counts as a /32 route, because otherwise only a gateway's route might cover it, and a network could take it.
func (v View) hostRoutes(set uint32) (all []takenSubnet) {
	seen := map[takenSubnet]bool{}
	for _, n := range v.Nodes() {
		plane := n.GetFacts().GetPlane()
		routes := plane.GetRoutes()
		if set >= sharesRoutes {
			routes = append(slices.Clip(routes), n.GetFacts().GetAddress()+"/32")
		}
		for _, text := range routes {
			p, err := netip.ParsePrefix(text)
			if err != nil || !p.Addr().Is4() {
				continue
			}
			use := directRoute
			if set >= sharesRoutes && slices.Contains(plane.GetGatewayRoutes(), text) {
				use = gatewayRoute
			}
			key := takenSubnet{prefix: p, use: use} // without the node, as many have the same route
			if !seen[key] {
				seen[key] = true
				all = append(all, takenSubnet{prefix: p, use: use, user: n.Name})
			}
		}
	}
	return all
}

// RouteOver returns a route that overlaps a network's subnet, and the name of a node that has it; or else no name.
func (v View) RouteOver(n *api.Network) (route netip.Prefix, node string) {
	t, _ := worstOverlap(netip.MustParsePrefix(n.Subnet), v.hostRoutes(CommandSet))
	return t.prefix, t.user
}

// mayContain reports whether a network with a prefix length may lie within the range. That is so for a wider route to a
// gateway, because the kernel prefers the network's own, narrower route.
func (t takenSubnet) mayContain(length int) bool {
	return t.use == gatewayRoute && t.prefix.Bits() < length
}

// worstOverlap returns the range that is most in the way of a subnet: the first one that rules it out, or else the
// narrowest route to a gateway that contains it.
func worstOverlap(subnet netip.Prefix, taken []takenSubnet) (worst takenSubnet, found bool) {
	for _, t := range taken {
		if !t.prefix.Overlaps(subnet) {
			continue
		}
		if !t.mayContain(subnet.Bits()) {
			return t, true
		}
		if !found || t.prefix.Bits() > worst.prefix.Bits() {
			worst, found = t, true
		}
	}
	return worst, found
}
