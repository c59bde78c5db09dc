package dispatch

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// The endpoint table lists the tasks that take part in their services' traffic. An agent that applies
// it gets the whole table first, then the changes, and reports the epoch in effect on its node.

// table returns the message that updates an agent to the view: the rows of changes, or the whole table. Only nodes that
// serve routes (edge) get what that takes.
func (a assigner) table(until uint64, changes []tableChange, whole, edge bool) *api.Endpoints {
	v, m := a.view, &api.Endpoints{Full: whole, Epoch: until}
	routing := func() {
		if edge {
			s := state.Defaults(v.RouteSettings())
			m.Routing = &api.EndpointRouting{
				HttpPort: s.HttpPort, HttpsPort: s.HttpsPort, TrustedProxies: s.TrustedProxies,
				TicketKeys: a.ticketKeys(v.TicketKeys()), Tracing: s.Tracing,
			}
		}
	}
	certificate := func(name string) {
		if !edge {
			return
		}
		if c := a.certificate(v.Certificate(name)); c != nil {
			m.Certificates = append(m.Certificates, c)
		} else if !whole {
			m.RemovedCertificates = append(m.RemovedCertificates, name)
		}
	}
	service := func(id string) {
		svc := v.Service(id)
		if svc == nil {
			m.RemovedServices = append(m.RemovedServices, id)
			return
		}
		s := &api.EndpointService{Id: id, Ports: ports(v, svc), Addresses: byNetwork(svc.Stack, svc.Addresses)}
		s.Aliases = svc.Spec.GetAliases()
		s.Process = svc.Spec.GetTask().GetRuntime() == api.RuntimeProcess
		if s.Idle = idle(v, svc); edge {
			s.Routes = svc.Spec.GetRoutes()
		}
		for _, r := range s.Routes {
			for name, digest := range r.Digests {
				if s.Secrets == nil {
					s.Secrets = map[string][]byte{}
				}
				s.Secrets[name] = a.secret(svc, &api.FileRef{Name: name, Digest: digest}).GetContent()
			}
		}
		if r := v.Rollout(svc.RolloutId); r != nil {
			if t := state.TrafficOf(r); t.Steered {
				s.Steered, s.NewVersion, s.NewPercent = true, r.ToVersion, t.New
				s.MirrorPercent, s.MirrorMethods = t.Mirror, t.Methods
			}
		}
		m.Services = append(m.Services, s)
	}
	network := func(id string) {
		n := v.Network(id)
		if n == nil {
			m.RemovedNetworks = append(m.RemovedNetworks, id)
			return
		}
		m.Networks = append(m.Networks, &api.EndpointNetwork{
			Id: id, Vni: n.Vni, Subnet: n.Subnet, Encrypted: n.Spec.GetEncrypted(), Internal: n.Spec.GetInternal(),
			Mtu: n.Mtu,
		})
	}
	endpoint := func(t *api.Task, id string) {
		if e := endpointOf(v, t); e != nil {
			m.Endpoints = append(m.Endpoints, e)
		} else {
			m.RemovedEndpoints = append(m.RemovedEndpoints, id)
		}
	}
	if whole {
		routing()
		for _, c := range v.Certificates() {
			certificate(c.Name)
		}
		for _, n := range v.Networks() {
			network(n.Id)
		}
		for _, svc := range v.Services() {
			if len(svc.Spec.GetPorts()) > 0 || len(svc.Addresses) > 0 {
				service(svc.Id)
			}
		}
		for _, t := range v.Tasks() {
			if state.Listed(t) {
				endpoint(t, t.Id)
			}
		}
		return m
	}
	seen := map[tableChange]bool{}
	for _, c := range changes {
		if c.epoch = 0; seen[c] {
			continue
		}
		seen[c] = true
		switch c.kind {
		case taskChange:
			endpoint(v.Task(c.id), c.id)
		case serviceChange:
			service(c.id)
		case networkChange:
			network(c.id)
		case stackChange:
			for _, svc := range v.ServicesOf(c.id) {
				service(svc.Id)
			}
		case certificateChange:
			certificate(c.id)
		case routingChange:
			routing()
		}
	}
	return m
}

// ticketKeys returns the keys of session tickets in clear. It returns none if one can't be decrypted: then each node
// has its own.
func (a assigner) ticketKeys(k *api.TicketKeys) (all [][]byte) {
	for _, sealed := range k.GetKeys() {
		key, err := a.open(state.TicketKey, sealed)
		if err != nil {
			a.log.Error("cannot decrypt the keys of session tickets", "error", err)
			return nil
		}
		all = append(all, key)
	}
	return all
}

// certificate returns what nodes need of a host name's certificate: to serve the name, and to answer the challenge of
// its order. It returns nil if that is nothing.
func (a assigner) certificate(c *api.Certificate) *api.NameCertificate {
	if c == nil || c.UnusedSince != nil {
		return nil
	}
	n := &api.NameCertificate{Name: c.Name}
	if c.Order.GetChallenge() != api.ChallengeDNS {
		n.Token, n.Authorization = c.Order.GetToken(), c.Order.GetAuthorization()
	}
	if len(c.Chain) == 0 && n.Token == "" {
		return nil
	}
	if len(c.Chain) > 0 {
		key, err := a.open(state.CertificateKey(c.Name), c.Key)
		if err != nil {
			a.log.Error("cannot decrypt the key of a certificate", "host", c.Name, "error", err)
			return n
		}
		n.Chain, n.Key = c.Chain, key
	}
	return n
}

// idle reports whether a service is to have no tasks.
func idle(v state.View, svc *api.Service) bool {
	none := svc.Spec.GetMode() == api.ModeReplicated && svc.Spec.Replicas == 0
	return none || svc.Removed || v.Stack(svc.Stack).GetStopped()
}

// ports returns a service's ports. If the service is idle, none is published, so that connections are refused
// immediately instead of held for a task that never starts.
func ports(v state.View, svc *api.Service) []*api.PortSpec {
	all := svc.Spec.GetPorts()
	if !idle(v, svc) {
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
	part := state.RotationOf(t)
	task := v.Version(t.ServiceId, t.Version).GetTask()
	return &api.Endpoint{
		TaskId: t.Id, ServiceId: t.ServiceId, NodeId: t.NodeId, Address: t.Status.GetAddress(),
		Draining: part == state.Draining, Starting: part == state.Out,
		Version: t.Version, HostPorts: task.GetHostPorts(), Resolvers: task.GetDns(),
		Slot:      strings.TrimPrefix(t.SlotId, t.ServiceId+"."),
		Addresses: byNetwork(v.Service(t.ServiceId).GetStack(), t.Addresses),
	}
}

// byNetwork returns addresses by network id instead of network name.
func byNetwork(stack string, byName map[string]string) map[string]string {
	if len(byName) == 0 {
		return nil
	}
	all := make(map[string]string, len(byName))
	for name, a := range byName {
		all[state.NetworkID(stack, name)] = a
	}
	return all
}

// endpointNode returns what other nodes need to know about a node.
func endpointNode(n *api.Node, suspect bool) *api.EndpointNode {
	f := n.Facts
	e := &api.EndpointNode{
		Id: n.Id, Name: n.Name, Relay: f.GetRelay(), Suspect: suspect, Address: f.GetAddress(),
		Behind: f.GetPlane().GetBehind(), Relays: api.RelaysMesh(n.Labels),
	}
	if p := f.GetPlane(); p.GetMeshKey() != "" && p.MeshPort > 0 && n.MeshAddress != "" {
		e.MeshKey, e.MeshAddress = p.MeshKey, n.MeshAddress
		e.MeshEndpoint = net.JoinHostPort(f.GetAddress(), strconv.FormatUint(uint64(p.MeshPort), 10))
	}
	return e
}
