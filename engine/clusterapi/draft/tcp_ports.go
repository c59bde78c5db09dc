package draft

import (
	"fmt"
	"slices"

	"orch/engine/api"
)

// tcpPortHints returns a hint for the first release that publishes an HTTP server's port as plain TCP. That is the
// default, and works, so an operator would otherwise only learn in an outage that orch sees none of its errors.
func tcpPortHints(old, new *api.StackSpec) (hints []string) {
	for _, svc := range new.GetServices() {
		port := httpPortPublishedAsTCP(svc)
		if port == nil {
			continue
		}
		hadSuchPort := func(s *api.ServiceSpec) bool { return s.Name == svc.Name && httpPortPublishedAsTCP(s) != nil }
		if slices.ContainsFunc(old.GetServices(), hadSuchPort) {
			continue
		}
		hints = append(hints, fmt.Sprintf("note: port %d of service %q is published as tcp, so orch won't notice "+
			"requests that fail or hang; its health check uses HTTP, so consider port(..., protocol = \"http\")",
			port.Publish, svc.Name))
	}
	return hints
}

// httpPortPublishedAsTCP returns the port that a service's HTTP check uses, if the ingress forwards it as TCP, or nil.
func httpPortPublishedAsTCP(svc *api.ServiceSpec) *api.PortSpec {
	check := svc.GetTask().GetHealth()
	if check.GetType() != api.HealthHTTP {
		return nil
	}
	for _, p := range svc.Ports {
		if p.IsForwardedAsTCP() && p.Target == check.Port {
			return p
		}
	}
	return nil
}
