// Package endpoints applies the endpoint table on a node: which tasks serve which services,
// as sent by the engine and combined with the newer state of the node's own tasks.
// Controller puts it into effect, and reports the epoch (the table's version) that is in effect.
//
// An endpoint is a task's entry in the table, and a target is one port of it. A route is a port of this node, or one
// rule on its HTTP or HTTPS port, with its targets. A virtual is the virtual address of a service or a role. A service
// is steered while a rollout divides its traffic between two versions, and the targets of the new one are fresh. A node
// is suspect while the engine misses its heartbeats, and its tasks are unreachable once it has been down for longer
// than reschedule_after. An endpoint that is Starting isn't ready, whether or not it has been before.
package endpoints

import (
	"maps"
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
		t.reset(m.Kept)
	}
	t.epoch = m.Epoch
	if m.Routing != nil {
		t.routing = m.Routing
	}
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
	t.updateNodes(m)
}

// reset empties the table before a full one is applied, except for the nodes and the rows that are kept.
func (t *table) reset(kept *api.KeptRows) {
	previous := *t
	t.services = map[string]*api.EndpointService{}
	t.endpoints = map[string]*api.Endpoint{}
	t.byService, t.byNode = index{}, index{}
	t.networks = map[string]*api.EndpointNetwork{}
	t.routing = nil
	t.certificates = map[string]*api.NameCertificate{}
	t.secrets = map[string][]*api.NameCertificate{}
	t.copyKeptRows(&previous, kept)
}

// updateNodes applies the nodes of a message. With NodesChanged, it has all nodes; otherwise, it only has new and
// changed ones. The map is copied, because others may hold the old one.
func (t *table) updateNodes(m *api.Endpoints) {
	replacesAll := m.NodesChanged
	if !replacesAll && len(m.Nodes) == 0 {
		return
	}
	all := nat.Nodes{}
	if !replacesAll {
		maps.Copy(all, t.nodes)
	}
	for _, n := range m.Nodes {
		all[n.Id] = n
	}
	t.nodes = all
	t.peers = nil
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

func itoa(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
