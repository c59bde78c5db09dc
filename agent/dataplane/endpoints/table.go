// Package endpoints applies the endpoint table on a node: which tasks serve which services,
// as sent by the engine and combined with the newer state of the node's own tasks.
// Controller puts it into effect, and reports the epoch (the table's version) that is in effect.
//
// An endpoint is a task's entry in the table, and a target is one port of it. A route is a port of this node, or one
// rule on its HTTP or HTTPS port, with its targets. A virtual is the virtual address of a service or a role. A service
// is steered while a rollout divides its traffic between two versions, and the targets of the new one are fresh. A node
// is suspect while the engine misses its heartbeats.
package endpoints

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"strconv"

	"orch/agent/dataplane/nat"
	"orch/engine/api"
)

// Local is the state of one of the node's own tasks, which the node knows before the engine does.
type Local struct {
	Address   string
	Ready     bool     // new connections may go there
	Slow      bool     // it isn't ready only because its health checks time out
	Namespace string   // path of its network namespace, if it has one of its own
	Roles     []string // whose checks pass
}

// table is the endpoint table. It is not safe for concurrent use.
type table struct {
	epoch     uint64
	services  map[string]*api.EndpointService
	endpoints map[string]*api.Endpoint
	nodes     nat.Nodes
	networks  map[string]*api.EndpointNetwork

	silent map[string]bool // see SetSilent

	byService, byNode index
	peers             *peers // see peersOf; nil: the nodes have changed

	routing      *api.EndpointRouting // nil: this node serves no routes
	certificates map[string]*api.NameCertificate
	// secrets are the certificates in secrets, by service. They are parsed once, as each change needs all of them.
	secrets map[string][]*api.NameCertificate
}

// follow takes the whole table, or its changes.
func (t *table) follow(m *api.Endpoints) {
	if m.Full || t.services == nil {
		previous := *t
		t.services = map[string]*api.EndpointService{}
		t.endpoints = map[string]*api.Endpoint{}
		t.byService, t.byNode = index{}, index{}
		t.networks = map[string]*api.EndpointNetwork{}
		t.routing = nil
		t.certificates = map[string]*api.NameCertificate{}
		t.secrets = map[string][]*api.NameCertificate{}
		t.keep(&previous, m.Kept)
	}
	t.epoch = m.Epoch
	t.routing = cmp.Or(m.Routing, t.routing)
	for _, c := range m.Certificates {
		t.certificates[c.Name] = c
	}
	for _, name := range m.RemovedCertificates {
		delete(t.certificates, name)
	}
	for _, s := range m.Services {
		t.services[s.Id] = withRolePorts(s)
		t.secrets[s.Id] = fromSecrets(s)
	}
	for _, n := range m.Networks {
		t.networks[n.Id] = n
	}
	for _, id := range m.RemovedNetworks {
		delete(t.networks, id)
	}
	for _, id := range m.RemovedServices {
		delete(t.services, id)
		delete(t.secrets, id)
	}
	for _, e := range m.Endpoints {
		t.putEndpoint(e)
	}
	for _, id := range m.RemovedEndpoints {
		t.removeEndpoint(id)
	}
	if m.NodesChanged || len(m.Nodes) > 0 {
		all := nat.Nodes{} // others may hold the old ones
		if !m.NodesChanged {
			maps.Copy(all, t.nodes)
		}
		for _, n := range m.Nodes {
			all[n.Id] = n
		}
		t.nodes = all
		t.peers = nil
	}
}

// draining returns the tasks that get no new connections.
func (t *table) draining() map[string]bool {
	all := map[string]bool{}
	for id, e := range t.endpoints {
		if e.Draining {
			all[id] = true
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
				t.leadToRole(r, p, byService[id], node, local)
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

// published returns everything that the proxy of a node needs: the routes from there to
// tasks, and the tasks there that other nodes may connect to.
func (t *table) published(node string, local map[string]Local) *api.Published {
	peers := t.peersOf(node)
	all := &api.Published{Routes: t.routes(node, local), Nodes: peers.sorted, Forwarded: peers.forwarded}
	all.TrustedProxies = t.routing.GetTrustedProxies()
	all.TicketKeys = t.routing.GetTicketKeys()
	all.Draining = t.routing.GetDraining()
	certificates := maps.Clone(t.certificates)
	for _, of := range t.secrets {
		for _, c := range of {
			if certificates[c.Name] == nil {
				certificates[c.Name] = c
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(certificates)) {
		all.Certificates = append(all.Certificates, certificates[name])
	}
	for _, e := range t.byNode[node] {
		for _, p := range t.services[e.ServiceId].GetPorts() {
			if address := t.address(e, p.Target, local); address != "" {
				task := &api.RelayTask{TaskId: e.TaskId, Port: p.Target, Address: address}
				if keepsClientAddress(t.services[e.ServiceId], p.Target) {
					task.Transparent = &api.Target{
						TaskId: e.TaskId, Port: p.Target, Address: address, Transparent: true,
					}
				}
				all.Reachable = append(all.Reachable, task)
			}
		}
	}
	return all
}

// isBoundByTask reports whether a task on the node listens on the published port itself.
func isBoundByTask(p *api.PortSpec, node string, endpoints []*api.Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(e *api.Endpoint) bool {
		is := func(h *api.HostPort) bool { return h.Port == p.Publish }
		return e.NodeId == node && slices.ContainsFunc(e.HostPorts, is)
	})
}

func itoa(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
