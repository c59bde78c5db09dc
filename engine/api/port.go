package api

import "slices"

// PlainNetworkPort is the UDP port of networks that aren't encrypted. Unlike the others, it is the same on every node.
const PlainNetworkPort = 4750

// AnyPort stands for any TCP port, in the ports that a task has opened or has to open.
const AnyPort = 0

// ServedPorts returns the TCP ports on which all tasks of a service must listen for its routes and published ports.
func ServedPorts(ports []*PortSpec, routes []*RouteSpec) (all []uint32) {
	for _, p := range ports {
		if p.Publish > 0 && p.Protocol != ProtocolUDP && p.Role == "" {
			all = append(all, p.Target)
		}
	}
	for _, r := range routes {
		all = append(all, r.Port)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// IsForwardedAsTCP reports whether a port is published through the ingress, which forwards its connections as a whole.
func (p *PortSpec) IsForwardedAsTCP() bool {
	return p.Publish > 0 && p.Mode != PortHost && p.Protocol == ProtocolTCP
}
