package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// port is one that the proxies of nodes listen on for a service.
type port struct {
	hostIP   string
	number   uint32
	protocol string
	ofRoute  bool // only nodes that serve routes listen on it
	optional bool // it takes the http:// requests of a route that is served over HTTPS
}

// publishedPorts returns the ports that a service with these ports and routes is reached by.
func publishedPorts(v state.View, ports []*api.PortSpec, routes []*api.RouteSpec) (all []port) {
	for _, p := range ports {
		// In host mode, the task binds the port itself, and no proxy is involved.
		if p.Publish > 0 && p.Mode != api.PortHost {
			all = append(all, port{hostIP: p.HostIp, number: p.Publish, protocol: p.Protocol})
		}
	}
	if len(routes) == 0 {
		return all
	}
	settings := state.WithRouteDefaults(v.RouteSettings())
	if slices.ContainsFunc(routes, func(r *api.RouteSpec) bool { return r.Tls != api.TLSOff }) {
		all = append(all, port{number: settings.HttpsPort, protocol: api.ProtocolHTTPS, ofRoute: true})
	}
	hasRouteWithoutTLS := slices.ContainsFunc(routes, func(r *api.RouteSpec) bool { return r.Tls == api.TLSOff })
	return append(all, port{
		number: settings.HttpPort, protocol: api.ProtocolHTTP, ofRoute: true, optional: !hasRouteWithoutTLS,
	})
}

// Route returns which ports of a route nodes can't listen on, or "".
func Route(v state.View, r *api.RouteSpec) string {
	return findClosed(v, publishedPorts(v, nil, []*api.RouteSpec{r})).text
}

// closedPorts describes the ports of a service that nodes can't listen on.
type closedPorts struct {
	text       string // which ports, where and why; empty if all are open
	everywhere bool   // a port that isn't optional is closed on all nodes that could serve it
}

func findClosed(v state.View, ports []port) closedPorts {
	if len(ports) == 0 {
		return closedPorts{}
	}
	var texts []string
	everywhere := false
	nodes := v.NodesWithClosedPorts()
	for _, p := range ports {
		text := p.describeClosed(nodes)
		if text == "" {
			continue
		}
		texts = append(texts, text)
		if !everywhere && !p.optional {
			everywhere = !slices.ContainsFunc(v.Nodes(), p.isOpenOn)
		}
	}
	return closedPorts{text: strings.Join(texts, "; "), everywhere: everywhere}
}

// describeClosed says on which of the nodes the port is closed, with the reason that the last of them gives; or "".
func (p port) describeClosed(nodes []*api.Node) string {
	var names []string
	var last *api.ClosedPort
	for _, n := range nodes {
		if closed := p.closedOn(n); closed != nil && p.isExpectedOn(n) {
			names = append(names, n.Name)
			last = closed
		}
	}
	if last == nil {
		return ""
	}
	slices.Sort(names)
	text := fmt.Sprintf("%s is closed on %s: %s", api.PortText(last), strings.Join(names, ", "), last.Why)
	if p.optional {
		text += ", so http:// requests aren't served there"
	}
	return text
}

func (p port) isOpenOn(n *api.Node) bool { return p.isExpectedOn(n) && p.closedOn(n) == nil }

// isExpectedOn reports whether a node is expected to listen on the port.
func (p port) isExpectedOn(n *api.Node) bool {
	return n.Status != api.NodeDown && (!p.ofRoute || api.ServesRoutes(n.Labels))
}

// closedOn returns why a node can't listen on the port, or nil.
func (p port) closedOn(n *api.Node) *api.ClosedPort {
	for _, c := range n.Facts.GetPlane().GetClosed() {
		if c.Port == p.number && c.HostIp == p.hostIP && c.Protocol == p.protocol {
			return c
		}
	}
	return nil
}
