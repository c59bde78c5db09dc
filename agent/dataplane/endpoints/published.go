package endpoints

import (
	"cmp"
	"maps"
	"net"
	"slices"

	"orch/engine/api"
)

// published returns everything that the proxy of a node needs: the routes from there to
// tasks, and the tasks there that other nodes may connect to.
func (t *table) published(node string, local map[string]Local) *api.Published {
	peers := t.peersOf(node)
	all := &api.Published{Routes: t.routes(node, local), Nodes: peers.sorted, Forwarded: peers.forwarded}
	all.TrustedProxies = t.routing.GetTrustedProxies()
	all.TicketKeys = t.routing.GetTicketKeys()
	all.Draining = t.routing.GetDraining()
	all.Certificates = t.allCertificates()
	all.Reachable = t.relayTasks(node, local)
	return all
}

// allCertificates returns one certificate for each name, in order. One that the engine sends wins over one in a secret.
func (t *table) allCertificates() (all []*api.NameCertificate) {
	certificates := maps.Clone(t.certificates)
	for _, ofService := range t.secrets {
		for _, c := range ofService {
			// Of several routes for the name, one without a usable pair must not hide the others.
			if t.certificates[c.Name] == nil && len(certificates[c.Name].GetChain()) == 0 {
				certificates[c.Name] = c
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(certificates)) {
		all = append(all, certificates[name])
	}
	return all
}

// relayTasks returns the ports of this node's tasks to which other nodes may connect. It includes tasks that aren't
// ready, because the connecting node chooses the target.
func (t *table) relayTasks(node string, local map[string]Local) (all []*api.RelayTask) {
	for _, e := range t.byNode[node] {
		for _, p := range t.services[e.ServiceId].GetPorts() {
			if address := t.address(e, p.Target, local); address != "" {
				task := &api.RelayTask{TaskId: e.TaskId, Port: p.Target, Address: address}
				if keepsClientAddress(t.services[e.ServiceId], p.Target) {
					// Other nodes also relay requests to this port that keep no client address, such as those of
					// routes. They use task.Address, while routeReplies may point this target at another network.
					task.Transparent = &api.Target{
						TaskId: e.TaskId, Port: p.Target, Address: address, Transparent: true,
					}
				}
				all = append(all, task)
			}
		}
	}
	return all
}

// routes returns the routes of the published ports on a node, in order. A port that a task
// there binds itself has none.
func (t *table) routes(node string, local map[string]Local) []*api.Route {
	byService := t.reached(node)
	var all []*api.Route
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		s := t.services[id]
		for _, p := range s.Ports {
			if p.Publish == 0 || p.Mode == api.PortHost || isBoundByTask(p, node, byService[id]) {
				continue
			}
			r := &api.Route{
				Service: id, HostIp: p.HostIp, Port: p.Publish, Protocol: p.Protocol, ProxyProtocol: p.ProxyProtocol,
				Steered: s.Steered, NewPercent: s.NewPercent,
				MirrorPercent: s.MirrorPercent, MirrorMethods: s.MirrorMethods,
				Targets: t.publishedTargets(id, byService[id], p, node, local),
			}
			if p.Role != "" {
				t.routeToRole(r, p, byService[id], node, local)
			}
			for _, target := range r.Targets {
				target.Transparent = p.KeepClientAddress
			}
			if p.Protocol != api.ProtocolUDP {
				r.Autoscaled = autoscaled(s)
			}
			all = append(all, r)
		}
	}
	all = append(all, t.httpRoutes(byService, node, local)...)
	slices.SortStableFunc(all, func(a, b *api.Route) int {
		return cmp.Or(cmp.Compare(a.Port, b.Port), cmp.Compare(a.HostIp, b.HostIp), cmp.Compare(a.Protocol, b.Protocol))
	})
	return t.mergeSharedPorts(all)
}

// isBoundByTask reports whether a task on the node listens on the published port itself.
func isBoundByTask(p *api.PortSpec, node string, endpoints []*api.Endpoint) bool {
	isSamePort := func(h *api.HostPort) bool {
		sameTransport := (h.Protocol == api.ProtocolUDP) == (p.Protocol == api.ProtocolUDP) // all others use TCP
		return sameTransport && h.Port == p.Publish
	}
	return slices.ContainsFunc(endpoints, func(e *api.Endpoint) bool {
		return e.NodeId == node && slices.ContainsFunc(e.HostPorts, isSamePort)
	})
}

// isSamePublishedPort reports whether two routes are for the same port as a whole, and not for rules on it.
func isSamePublishedPort(a, b *api.Route) bool {
	if a.Rule != nil || b.Rule != nil {
		return false
	}
	return a.Port == b.Port && a.HostIp == b.HostIp && a.Protocol == b.Protocol
}

// mergeSharedPorts combines the routes for the same port. While one service takes over a port from another, both have
// it, and it leads to the tasks of both.
func (t *table) mergeSharedPorts(sorted []*api.Route) (merged []*api.Route) {
	for _, r := range sorted {
		if last := len(merged) - 1; last >= 0 && isSamePublishedPort(merged[last], r) {
			t.mergeRoles(merged[last], r)
			merged[last].Targets = append(merged[last].Targets, r.Targets...)
			merged[last].Autoscaled = cmp.Or(merged[last].Autoscaled, r.Autoscaled)
			continue
		}
		merged = append(merged, r)
	}
	return merged
}

// reached returns the endpoints that a node can reach, by service: its own, and those of nodes whose relay it reaches.
func (t *table) reached(node string) map[string][]*api.Endpoint {
	relays := t.peersOf(node).relays
	all := maps.Clone(t.byService)
	unreachable := func(e *api.Endpoint) bool { return e.NodeId != node && relays[e.NodeId] == "" }
	for service, endpoints := range all {
		if slices.ContainsFunc(endpoints, unreachable) {
			all[service] = slices.DeleteFunc(slices.Clone(endpoints), unreachable)
		}
	}
	return all
}

// targets returns the targets of a port: those of its service's endpoints that take new connections.
func (t *table) targets(
	endpoints []*api.Endpoint, p *api.PortSpec, node string, local map[string]Local,
) (all []*api.Target) {
	serves := t.serving(endpoints, node, local)
	for _, e := range endpoints {
		if !serves(e) {
			continue
		}
		if target := t.target(e, p, node, local); target != nil {
			all = append(all, target)
		}
	}
	return all
}

// drainingTargets is like targets, for the endpoints that have left the rotation and still run.
func (t *table) drainingTargets(
	endpoints []*api.Endpoint, p *api.PortSpec, node string, local map[string]Local,
) (all []*api.Target) {
	for _, e := range endpoints {
		if !e.Draining {
			continue
		}
		if target := t.target(e, p, node, local); target != nil {
			all = append(all, target)
		}
	}
	return all
}

// target returns the target of a port at an endpoint, or nil if its address isn't known.
func (t *table) target(e *api.Endpoint, p *api.PortSpec, node string, local map[string]Local) *api.Target {
	service := t.services[e.ServiceId]
	target := &api.Target{
		TaskId: e.TaskId, Version: e.Version, Port: p.Target, Udp: p.Protocol == api.ProtocolUDP,
		Fresh:   service.GetSteered() && e.Version == service.GetNewVersion(),
		Suspect: t.nodes[e.NodeId].GetSuspect(),
	}
	if e.NodeId != node {
		target.Node = e.NodeId
		return target // the relay of that node knows the address
	}
	target.Address = t.address(e, p.Target, local)
	if target.Address == "" {
		return nil
	}
	return target
}

// address returns the address on which a task of this node listens, or "" if it isn't known.
func (t *table) address(e *api.Endpoint, port uint32, local map[string]Local) string {
	host := e.Address
	if l, known := local[e.TaskId]; known {
		host = l.Address
	}
	if host == "" {
		return ""
	}
	return net.JoinHostPort(host, itoa(port))
}
