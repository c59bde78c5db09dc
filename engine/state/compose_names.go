package state

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// A service from a Compose project also has the DNS names that Compose would give it. On a network that several stacks
// have joined, those names may collide.

// inheritsComposeNames is the command set since which a service that is created again keeps its claim to its names.
const inheritsComposeNames = 14

// noteComposeNames records since when a service has had the names of Compose on each of its networks, given the spec
// that it is declared with. Of several stacks that have a name on a network, the first one keeps it.
func (w *writer) noteComposeNames(svc *api.Service, declared *api.ServiceSpec) {
	var since map[string]int64
	// The service keeps its time on the networks of all three specs, so that a rollback doesn't cost it its names.
	for _, s := range []*api.ServiceSpec{declared, svc.Spec, svc.StableSpec} {
		if s.GetComposeProject() == "" {
			continue
		}
		for _, name := range s.Task.GetNetworks() {
			if since == nil {
				since = map[string]int64{}
			}
			since[name] = svc.NamedSince[name]
			if since[name] == 0 {
				since[name] = max(1, w.now.AsTime().UnixNano()) // 0 would mean that it has no names there
			}
		}
	}
	svc.NamedSince = since
}

// NamedSince returns since when a service has had its Compose names, in Unix nanoseconds by network, for the endpoint
// table. Unlike the field of that name, it omits the networks on which the present spec has no such names.
func NamedSince(svc *api.Service) map[string]int64 {
	if svc.Spec.GetComposeProject() == "" {
		return nil
	}
	since := maps.Clone(svc.NamedSince)
	for network := range since {
		isJoined := slices.Contains(svc.Spec.Task.GetNetworks(), network)
		if !isJoined || svc.Spec.NetworkNames[network] == "" {
			delete(since, network)
		}
	}
	return since
}
