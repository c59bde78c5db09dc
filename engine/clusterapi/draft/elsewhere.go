package draft

import (
	"errors"
	"fmt"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// elsewhere refuses ports and routes that another stack has. A stopped stack has none.
func elsewhere(v state.View, stack *api.StackSpec) error {
	var problems []error
	for _, other := range v.Services() {
		if other.Stack == stack.Name || other.Removed || v.Stack(other.Stack).GetStopped() {
			continue
		}
		for _, svc := range stack.Services {
			problems = append(problems, clashes(svc, other)...)
		}
	}
	if len(problems) > 0 {
		return refusal(Invalid, errors.Join(problems...))
	}
	return nil
}

// clashes returns an error for each port and route that a service of another stack has already.
func clashes(svc *api.ServiceSpec, other *api.Service) (problems []error) {
	for _, theirs := range other.Spec.Ports {
		for _, ours := range svc.Ports {
			if samePort(ours, theirs) {
				problems = append(problems, spec.Problem{Origin: ours.Origin, Text: fmt.Sprintf(
					"service %q publishes port %d, which service %q of stack %q already publishes: choose another "+
						"port, for example with a playbook param",
					svc.Name, ours.Publish, other.Name, other.Stack)})
			}
		}
	}
	for _, theirs := range other.Spec.Routes {
		for _, ours := range svc.Routes {
			if clash := spec.RouteClash(ours, theirs); clash != "" {
				problems = append(problems, spec.Problem{Origin: ours.Origin, Text: fmt.Sprintf(
					"service %q has a route for %s, which service %q of stack %q already serves",
					svc.Name, clash, other.Name, other.Stack)})
			}
		}
	}
	return problems
}

// samePort reports whether two ports can't both be published on a node.
func samePort(a, b *api.PortSpec) bool {
	return a.Publish > 0 && a.Publish == b.Publish &&
		(a.Protocol == api.ProtocolUDP) == (b.Protocol == api.ProtocolUDP) &&
		(a.HostIp == "" || b.HostIp == "" || a.HostIp == b.HostIp)
}
