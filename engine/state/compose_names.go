package state

import (
	"maps"
	"slices"

	"orch/engine/api"
)

// noteNames records since when a service has had the names of Compose on each of its networks, given the spec that it
// is declared with. Of several stacks that have a name on a network, the first one keeps it.
func (w *writer) noteNames(svc *api.Service, declared *api.ServiceSpec) {
	var since map[string]int64
	for _, s := range []*api.ServiceSpec{declared, svc.Spec, svc.StableSpec} {
		if s.GetComposeProject() == "" {
			continue
		}
		for _, name := range s.Task.GetNetworks() {
			if since == nil {
				since = map[string]int64{}
			}
			if since[name] = svc.NamedSince[name]; since[name] == 0 {
				since[name] = max(1, w.now.AsTime().UnixNano())
			}
		}
	}
	svc.NamedSince = since
}

// NamedSince returns a service's NamedSince for the networks that its spec is on and has Compose's names for.
func NamedSince(svc *api.Service) map[string]int64 {
	if svc.Spec.GetComposeProject() == "" {
		return nil
	}
	since := maps.Clone(svc.NamedSince)
	maps.DeleteFunc(since, func(name string, _ int64) bool {
		return !slices.Contains(svc.Spec.Task.GetNetworks(), name) || svc.Spec.NetworkNames[name] == ""
	})
	return since
}
