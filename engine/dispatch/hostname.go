package dispatch

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// hostnameNetwork returns the network on which nodes connect to a task that has several. It returns nil if the task's
// host name is left to Docker, because its clients may just as well be on another network.
func hostnameNetwork(s *api.ServiceSpec, t *api.TaskSpec, all []*api.TaskNetwork) *api.TaskNetwork {
	connects := func(c *api.HealthCheck) bool { return c.GetType() == api.HealthHTTP || c.GetType() == api.HealthTCP }
	isPublished := func(p *api.PortSpec) bool { return p.Publish != 0 }
	switch {
	case len(all) < 2 || all[0].Address == "":
		return nil
	case len(s.Routes) > 0 || slices.ContainsFunc(api.Checks(t), connects):
		return all[0]
	case !slices.ContainsFunc(s.Ports, isPublished) && len(t.HostPorts) == 0,
		slices.ContainsFunc(all, func(n *api.TaskNetwork) bool { return n.Address == "" }):
		return nil
	case !slices.ContainsFunc(s.Ports, (*api.PortSpec).GetKeepClientAddress) && len(t.HostPorts) == 0:
		return all[0]
	}
	// Such ports use the network with the default route, which Docker picks by name (Endpoint.Less in libnetwork).
	name := func(n *api.TaskNetwork) string { return strings.Replace(n.Id, "/", "_", 1) }
	best := all[0]
	for _, n := range all {
		if !n.Spec.Internal && (best.Spec.Internal || name(n) < name(best)) {
			best = n
		}
	}
	return best
}
