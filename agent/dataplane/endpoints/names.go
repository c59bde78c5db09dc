package endpoints

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// names returns the zones of all networks that a task of the node is on. A task whose
// namespace doesn't have its rules yet isn't in settled. The server holds its queries for virtual addresses.
func (t *table) names(node string, local map[string]Local, settled map[string]bool) *api.Names {
	all := &api.Names{}
	for _, e := range t.byNode[node] {
		networks := slices.Sorted(maps.Keys(e.Addresses))
		stack, _, _ := strings.Cut(e.ServiceId, "/")
		service, _, _ := strings.Cut(e.ServiceId, "+") // a console resolves what its service does
		s := t.services[service]
		namespace := ""
		if e.AsksDocker {
			namespace = local[e.TaskId].Namespace
		}
		for _, n := range networks {
			all.Clients = append(all.Clients, &api.NameClient{
				Address: e.Addresses[n], Networks: networks, Held: !settled[e.TaskId],
				Stack: stack, Resolvers: e.Resolvers, AsksDocker: e.AsksDocker, Namespace: namespace,
				Compose: s.GetComposeProject() != "", NetworkNames: s.GetNetworkNames(),
			})
		}
	}
	services := slices.Sorted(maps.Keys(t.services))
	for _, id := range t.networksOn(node) {
		n := t.networks[id]
		z := &api.Zone{Network: id, Gateway: api.Gateway(n.Subnet), Subnet: n.Subnet, Internal: n.Internal}
		for _, sid := range services {
			s := t.services[sid]
			if s.Addresses[id] == "" {
				continue
			}
			z.Services = append(z.Services, t.namedService(sid, id, node, local))
		}
		all.Zones = append(all.Zones, z)
	}
	return all
}

// namedService returns what the DNS server needs to know of a service in one network.
func (t *table) namedService(id, network, node string, local map[string]Local) *api.NamedService {
	s := t.services[id]
	stack, name, _ := strings.Cut(id, "/")
	named := &api.NamedService{
		Name: name, Stack: stack, Virtual: s.Addresses[network], Ports: s.Ports, Aliases: s.Aliases,
		ComposeProject: s.ComposeProject, NamedSince: s.NamedSince[network], Roles: roleNames(s, network),
	}
	serves := t.serving(t.byService[id], node, local)
	for _, e := range t.byService[id] {
		if a := e.Addresses[network]; a != "" {
			named.Tasks = append(named.Tasks, &api.NamedTask{Slot: e.Slot, Address: a, Ready: serves(e)})
		}
	}
	slices.SortFunc(named.Tasks, func(a, b *api.NamedTask) int {
		return cmp.Or(cmp.Compare(a.Slot, b.Slot), compareAddresses(a.Address, b.Address))
	})
	return named
}
