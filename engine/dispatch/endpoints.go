package dispatch

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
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
			putOrRemove(&m.Networks, endpointNetwork(v.Network(r.id)), &m.RemovedNetworks, r.id)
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

// service returns a service's row of the table, or nil if it has none. If the row comes to depend on another field,
// table.markAffectedRows has to watch that field, or nodes won't learn of its changes.
func (b builder) service(svc *api.Service) *api.EndpointService {
	if !hasServiceRow(svc) {
		return nil
	}
	s := &api.EndpointService{
		Id:             svc.Id,
		Ports:          ports(b.view, svc),
		Addresses:      byNetwork(svc.Stack, svc.Addresses),
		Idle:           b.view.Idle(svc),
		Aliases:        svc.Spec.GetAliases(),
		Process:        svc.Spec.GetTask().GetRuntime() == api.RuntimeProcess,
		Routes:         b.view.ServedRoutes(svc),
		ServeUnready:   svc.Spec.GetServeUnready(),
		ComposeProject: svc.Spec.GetComposeProject(),
		NetworkNames:   byNetwork(svc.Stack, svc.Spec.GetNetworkNames()),
		NamedSince:     byNetwork(svc.Stack, state.NamedSince(svc)),
	}
	addRoles(s, svc)
	// A service is asleep if it has scaled to zero, and a request would wake it. It is idle if it is meant to have no
	// tasks: it was removed, its stack is stopped, or an operator has set its count to zero.
	if auto := svc.Spec.GetAutoscale(); auto != nil {
		s.Autoscaled = true
		s.Asleep = state.IsAsleep(svc) && !s.Idle // no request wakes an idle service, as in a stopped stack
		s.Ignore = auto.Ignore
	}
	// Routes name secrets and configs, such as a list of users, by their digests. Nodes need the contents.
	for _, route := range s.Routes {
		for key, digest := range route.Digests {
			if name, isConfig := strings.CutPrefix(key, spec.ConfigKey); isConfig {
				b.addConfig(s, svc, &api.FileRef{Name: name, Digest: digest})
			} else {
				b.addSecret(s, svc, &api.FileRef{Name: key, Digest: digest})
			}
		}
	}
	// A rollout steers traffic if it sets the new version's share of the requests itself, as a canary does.
	rollout := b.view.Rollout(svc.RolloutId)
	if traffic := state.TrafficOf(rollout); traffic.Steered {
		s.Steered = true
		s.NewVersion, s.NewPercent = rollout.ToVersion, traffic.New
		s.MirrorPercent, s.MirrorMethods = traffic.Mirror, traffic.Methods
	}
	return s
}

// addSecret adds a secret that a route refers to to a service's row.
func (b builder) addSecret(s *api.EndpointService, svc *api.Service, ref *api.FileRef) {
	if s.Secrets == nil {
		s.Secrets = map[string][]byte{}
	}
	s.Secrets[ref.Name] = b.secret(svc, ref).GetContent() // empty if it can't be found or decrypted
}

// addRoles adds a service's roles, such as a database's primary, to its row. A port with a role must only reach the
// tasks that have that role. Older agents know no roles, so the port is published in RolePorts, which they don't see,
// and left unpublished in Ports.
func addRoles(s *api.EndpointService, svc *api.Service) {
	for _, r := range state.ServedRoles(svc) {
		addresses := byNetwork(svc.Stack, r.Addresses)
		s.Roles = append(s.Roles, &api.ServiceRole{Name: r.Name, Single: r.Single, Addresses: addresses})
	}
	s.Ports = slices.Clone(s.Ports)
	for i, p := range s.Ports {
		if p.Role != "" {
			s.RolePorts = append(s.RolePorts, p)
			s.Ports[i] = proto.CloneOf(p)
			s.Ports[i].Publish = 0
		}
	}
}

// addConfig adds a config that a route refers to to a service's row.
func (b builder) addConfig(s *api.EndpointService, svc *api.Service, ref *api.FileRef) {
	if c := b.config(svc, ref); c != nil {
		if s.Configs == nil {
			s.Configs = map[string][]byte{}
		}
		s.Configs[c.Name] = c.Content
	}
}

// endpointNetwork returns a network's row of the table, or nil for nil.
func endpointNetwork(n *api.Network) *api.EndpointNetwork {
	if n == nil {
		return nil
	}
	return &api.EndpointNetwork{
		Id: n.Id, Vni: n.Vni, Subnet: n.Subnet, Encrypted: n.Spec.GetEncrypted(), Internal: n.Spec.GetInternal(),
		Mtu: n.Mtu,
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

// ports returns a service's ports. If the service is idle, none is published, so that connections are refused
// immediately instead of held for a task that never starts.
func ports(v state.View, svc *api.Service) []*api.PortSpec {
	all := svc.Spec.GetPorts()
	if !v.Idle(svc) {
		return all
	}
	all = slices.Clone(all)
	for i, p := range all {
		all[i] = proto.CloneOf(p)
		all[i].Publish = 0
	}
	return all
}

// endpointOf returns a task's row of the table, or nil if it has none.
func endpointOf(v state.View, t *api.Task) *api.Endpoint {
	if !state.Listed(t) {
		return nil
	}
	rotation := state.RotationOf(t)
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
