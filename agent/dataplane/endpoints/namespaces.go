package endpoints

import (
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// namespaces returns those of the node's own tasks, with the virtual addresses that they
// may use. Tasks on the same networks share one slice of these, so that a change need be
// computed only once.
func (t *table) namespaces(node string, local map[string]Local, ports *insidePorts) []*api.Namespace {
	virtuals := t.virtuals(node, local, ports)
	shared := map[string][]*api.Virtual{}
	var all []*api.Namespace
	for _, id := range slices.Sorted(maps.Keys(local)) {
		e := t.endpoints[id]
		if local[id].Namespace == "" || e == nil {
			continue
		}
		networks := slices.Sorted(maps.Keys(e.Addresses))
		key := strings.Join(networks, " ")
		if _, known := shared[key]; !known {
			var some []*api.Virtual
			for _, n := range networks {
				some = append(some, virtuals[n]...)
			}
			slices.SortFunc(some, func(a, b *api.Virtual) int { return compareAddresses(a.Address, b.Address) })
			shared[key] = some
		}
		all = append(all, &api.Namespace{Task: id, Path: local[id].Namespace, Virtuals: shared[key]})
	}
	return all
}

// virtuals returns the virtual addresses of services by network.
func (t *table) virtuals(node string, local map[string]Local, ports *insidePorts) map[string][]*api.Virtual {
	targets := map[string]map[string][]string{} // network, service, addresses
	for id, endpoints := range t.byService {
		serves := t.serving(endpoints, node, local)
		servesUnready := t.servesUnready(id, node, local)
		for _, e := range endpoints {
			isTarget := serves(e) || (servesUnready && isRunning(e))
			if !isTarget {
				continue
			}
			for network, address := range e.Addresses {
				if targets[network] == nil {
					targets[network] = map[string][]string{}
				}
				targets[network][id] = append(targets[network][id], address)
			}
		}
	}
	all := map[string][]*api.Virtual{}
	for id, s := range t.services {
		for network, address := range s.Addresses {
			v := &api.Virtual{Address: address, Targets: targets[network][id]}
			if s.Process {
				v.Ports = t.virtualPorts(s, network, ports)
			}
			slices.SortFunc(v.Targets, compareAddresses)
			all[network] = append(all[network], v)
		}
	}
	for _, v := range t.roleVirtuals(node, local) {
		virtual := &api.Virtual{Address: v.address, Targets: t.answering(v.network, v.active)}
		all[v.network] = append(all[v.network], virtual)
	}
	return all
}
