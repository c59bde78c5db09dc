package dispatch

import (
	"net"
	"strconv"
	"strings"

	"orch/engine/api"
	"orch/engine/security/outbound"
	"orch/engine/state"
)

// The endpoint table lists the tasks that take part in their services' traffic. An agent that applies
// it gets all that it needs first, then the changes, and reports the epoch in effect on its node.

// rowKey names a row of the table.
type rowKey struct {
	kind rowKind
	id   string // none for routing
}

type rowKind uint8

const (
	taskRow rowKind = iota
	serviceRow
	networkRow
	certificateRow
	routingRow // what all routes have in common
)

// buildRows builds rows of the table from the view. A row that no longer exists is listed as removed. The result is for
// an up-to-date node that serves routes; encodedRow.bytesFor derives the variants for other nodes.
func (b builder) buildRows(rows ...rowKey) *api.Endpoints {
	v, m := b.view, &api.Endpoints{}
	for _, r := range rows {
		switch r.kind {
		case taskRow:
			putOrRemove(&m.Endpoints, endpointOf(v, v.Task(r.id)), &m.RemovedEndpoints, r.id)
		case serviceRow:
			putOrRemove(&m.Services, b.service(v.Service(r.id)), &m.RemovedServices, r.id)
		case networkRow:
			putOrRemove(&m.Networks, endpointNetwork(v, v.Network(r.id)), &m.RemovedNetworks, r.id)
		case certificateRow:
			putOrRemove(&m.Certificates, b.certificate(v.Certificate(r.id)), &m.RemovedCertificates, r.id)
		case routingRow:
			s := state.WithRouteDefaults(v.RouteSettings())
			m.Routing = &api.EndpointRouting{
				HttpPort: s.HttpPort, HttpsPort: s.HttpsPort, TrustedProxies: s.TrustedProxies,
				TicketKeys: b.ticketKeys(v.TicketKeys()), Tracing: s.Tracing,
				PublicHttpPort: s.PublicHttpPort, PublicHttpsPort: s.PublicHttpsPort, Maintenance: s.Maintenance,
			}
		}
	}
	return m
}

func putOrRemove[T any](put *[]*T, row *T, removed *[]string, id string) {
	if row != nil {
		*put = append(*put, row)
	} else {
		*removed = append(*removed, id)
	}
}

// endpointNetwork returns a network's row of the table, or nil for nil.
func endpointNetwork(v state.View, n *api.Network) *api.EndpointNetwork {
	if n == nil {
		return nil
	}
	return &api.EndpointNetwork{
		Id: n.Id, Vni: n.Vni, Subnet: n.Subnet, Encrypted: n.Spec.GetEncrypted(), Internal: n.Spec.GetInternal(),
		Mtu: n.Mtu, BlocksLinkLocal: outbound.BlocksLinkLocal(v, n.Stack),
	}
}

// ticketKeys returns the keys of session tickets in clear. It returns none if one can't be decrypted: then each node
// has its own.
func (b builder) ticketKeys(k *api.TicketKeys) (all [][]byte) {
	for _, sealed := range k.GetKeys() {
		key, err := b.open(state.TicketKey, sealed)
		if err != nil {
			b.log.Error("cannot decrypt the keys of session tickets", "error", err)
			return nil
		}
		all = append(all, key)
	}
	return all
}

// certificate returns what nodes need of a host name's certificate: to serve the name, and to answer the challenge of
// its order. It returns nil if that is nothing.
func (b builder) certificate(c *api.Certificate) *api.NameCertificate {
	if c == nil || c.UnusedSince != nil { // no route has the name any more
		return nil
	}
	n := &api.NameCertificate{Name: c.Name}
	if c.Order.GetChallenge() != api.ChallengeDNS { // a DNS challenge is answered by a record, not by the nodes
		n.Token, n.Authorization = c.Order.GetToken(), c.Order.GetAuthorization()
	}
	if len(c.Chain) == 0 && n.Token == "" {
		return nil
	}
	if len(c.Chain) > 0 {
		key, err := b.open(state.CertificateKey(c.Name), c.Key)
		if err != nil {
			b.log.Error("cannot decrypt the key of a certificate", "host", c.Name, "error", err)
			return n // nodes can still answer a challenge
		}
		n.Chain, n.Key = c.Chain, key
	}
	return n
}

// endpointOf returns a task's row of the table, or nil if it has none.
func endpointOf(v state.View, t *api.Task) *api.Endpoint {
	if !state.Listed(t) {
		return nil
	}
	rotation := state.RotationOf(t)
	if rotation == state.In && v.IsWithheld(t) {
		rotation = state.Out
	}
	task := v.Version(t.ServiceId, t.Version).GetTask()
	service := t.ServiceId
	if t.Console != nil { // nodes route its packets, but no name resolves to it
		service += state.ConsoleSuffix
	}
	e := &api.Endpoint{
		TaskId: t.Id, ServiceId: service, NodeId: t.NodeId, Address: t.Status.GetAddress(),
		Draining: rotation == state.Draining, Starting: rotation == state.Out, Slow: state.IsSlow(t),
		Version: t.Version, HostPorts: task.GetHostPorts(), Resolvers: task.GetDns(),
		Slot:       strings.TrimPrefix(t.SlotId, t.ServiceId+"."),
		Addresses:  byNetwork(v.Service(t.ServiceId).GetStack(), t.Addresses),
		Unready:    state.IsUnready(t) && v.Service(t.ServiceId).GetSpec().GetServeUnready(),
		AsksDocker: len(task.GetDockerAliases()) > 0,
	}
	e.BlocksLinkLocal = outbound.BlocksLinkLocal(v, v.Service(t.ServiceId).GetStack())
	// Nodes only need these to choose among the tasks with a role, or among slow ones, whose health checks time out.
	if len(task.GetRoles()) > 0 || e.Slow {
		e.RoleSince = t.RoleSince
		e.Stopping = !state.Wanted(t)
		e.Unreachable = t.Unreachable
	}
	return e
}

// byNetwork returns values by network id instead of network name.
func byNetwork[T any](stack string, byName map[string]T) map[string]T {
	if len(byName) == 0 {
		return nil
	}
	all := make(map[string]T, len(byName))
	for name, a := range byName {
		all[state.NetworkID(stack, name)] = a
	}
	return all
}

// endpointNode returns what other nodes need to know about a node. It is suspect if it is down, or late with a
// heartbeat.
func endpointNode(n *api.Node, suspect bool) *api.EndpointNode {
	f := n.Facts
	e := &api.EndpointNode{
		Id: n.Id, Name: n.Name, Relay: f.GetRelay(), Suspect: suspect, Address: f.GetAddress(),
		Behind: f.GetPlane().GetBehind(), Relays: api.RelaysMesh(n.Labels),
		OwnAddresses: f.GetPlane().GetOwnAddresses(), Disruption: f.GetPlane().GetDisruption(),
	}
	// Others can only reach it through the mesh once its agent has reported a key and a port, and it has an address.
	if p := f.GetPlane(); p.GetMeshKey() != "" && p.MeshPort > 0 && n.MeshAddress != "" {
		e.MeshKey, e.MeshAddress = p.MeshKey, n.MeshAddress
		e.MeshEndpoint = net.JoinHostPort(f.GetAddress(), strconv.FormatUint(uint64(p.MeshPort), 10))
	}
	return e
}
