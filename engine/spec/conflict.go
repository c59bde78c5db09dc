package spec

import (
	"fmt"

	"orch/engine/api"
)

// Conflict is a published port or a route that a service can't have beside a service of another stack.
type Conflict struct {
	What   string         // "port 80", "port 53/udp", or a host name and path
	Origin string         // of the port or the route
	Route  *api.RouteSpec // nil for a port
}

// Conflicts returns what the service a of stackA can't have beside the service b of stackB. Either may be nil.
func Conflicts(stackA string, a *api.ServiceSpec, stackB string, b *api.ServiceSpec) (all []Conflict) {
	for _, ours := range a.GetPorts() {
		for _, theirs := range b.GetPorts() {
			if !samePort(ours, theirs) {
				continue
			}
			what := fmt.Sprintf("port %d", ours.Publish)
			if ours.Protocol == api.ProtocolUDP {
				what += "/udp"
			}
			all = append(all, Conflict{What: what, Origin: ours.Origin})
		}
	}
	for _, ours := range a.GetRoutes() {
		for _, theirs := range b.GetRoutes() {
			if clash := RouteClash(ours, theirs); clash != "" && !HandsOver(stackA, ours, stackB, theirs) {
				all = append(all, Conflict{What: clash, Origin: ours.Origin, Route: ours})
			}
		}
	}
	return all
}

// samePort reports whether two ports can't both be published on a node.
func samePort(a, b *api.PortSpec) bool {
	if a.Publish == 0 || a.Publish != b.Publish {
		return false
	}
	sameTransport := (a.Protocol == api.ProtocolUDP) == (b.Protocol == api.ProtocolUDP) // all others use TCP
	return sameTransport && hostIPsOverlap(a.HostIp, b.HostIp)
}

// hostIPsOverlap reports whether two ports listen on a common address. "" stands for all addresses.
func hostIPsOverlap(a, b string) bool { return a == "" || b == "" || a == b }
