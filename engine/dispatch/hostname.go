package dispatch

import (
	"slices"
	"strings"

	"orch/engine/api"
)

// hostnameNetwork chooses the network in which a task's host name resolves, if the task has several: the one on which
// nodes connect to it. It returns nil to leave the choice to Docker.
//
// This matters for a program that listens only on the address of its own host name, and so on one of its networks.
func hostnameNetwork(svc *api.ServiceSpec, task *api.TaskSpec, all []*api.TaskNetwork) *api.TaskNetwork {
	// There is nothing to choose, or the first network is Docker's, where the engine doesn't know the task's address.
	if len(all) < 2 || isExternal(all[0]) {
		return nil
	}
	// Routes and health checks connect to the task's address in its first network.
	if len(svc.Routes) > 0 || slices.ContainsFunc(api.Checks(task), isNetworkCheck) {
		return all[0]
	}
	hasHostPorts := len(task.HostPorts) > 0
	hasPublishedPorts := slices.ContainsFunc(svc.Ports, func(p *api.PortSpec) bool { return p.Publish != 0 })
	if !hasHostPorts && !hasPublishedPorts {
		return nil // only other tasks connect to it, and they may be on any of its networks
	}
	if slices.ContainsFunc(all, isExternal) {
		return nil // its clients may just as well be on that network
	}
	// These two kinds of ports use the network with the default route.
	if hasHostPorts || slices.ContainsFunc(svc.Ports, (*api.PortSpec).GetKeepClientAddress) {
		return defaultRouteNetwork(all)
	}
	return all[0] // other published ports are forwarded to the first network, like routes
}

// isExternal reports whether a network is one of Docker's, in which the engine assigns no addresses.
func isExternal(n *api.TaskNetwork) bool { return n.Address == "" }

func isNetworkCheck(c *api.HealthCheck) bool {
	return c.GetType() == api.HealthHTTP || c.GetType() == api.HealthTCP
}

// defaultRouteNetwork returns the network that Docker gives the default route: the first by name that isn't internal
// (Endpoint.Less in libnetwork). If all are internal, it returns the first in the list.
func defaultRouteNetwork(all []*api.TaskNetwork) *api.TaskNetwork {
	dockerName := func(n *api.TaskNetwork) string { return strings.Replace(n.Id, "/", "_", 1) }
	best := all[0]
	for _, n := range all {
		if n.Spec.Internal {
			continue
		}
		if best.Spec.Internal || dockerName(n) < dockerName(best) {
			best = n
		}
	}
	return best
}
