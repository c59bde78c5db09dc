package draft

import (
	"errors"
	"fmt"
	"slices"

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
			problems = append(problems, portClashes(svc, other)...)
			problems = append(problems, routeClashes(v, stack, svc, other)...)
		}
	}
	if len(problems) > 0 {
		return refusal(Invalid, errors.Join(problems...))
	}
	return nil
}

// portClashes returns an error for each port that a service of another stack has already.
func portClashes(svc *api.ServiceSpec, other *api.Service) (problems []error) {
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
	return problems
}

// routeClashes returns an error for each route that a service of another stack has already, unless one of the two takes
// over from the other.
func routeClashes(v state.View, stack *api.StackSpec, svc *api.ServiceSpec, other *api.Service) (problems []error) {
	for _, theirs := range other.Spec.Routes {
		for _, ours := range svc.Routes {
			clash := spec.RouteClash(ours, theirs)
			add := func(format string, args ...any) {
				problems = append(problems, spec.Problem{Origin: ours.Origin, Text: fmt.Sprintf(format, args...)})
			}
			switch {
			case clash == "":
			case !spec.HandsOver(stack.Name, ours, other.Stack, theirs):
				way := fmt.Sprintf("to move it without a gap, add take_over = %q to route()", other.Stack)
				if ours.TakeOver != "" {
					way = fmt.Sprintf("take_over names stack %q; correct it, or remove the route from stack %q first",
						ours.TakeOver, other.Stack)
				}
				add("service %q has a route for %s, which service %q of stack %q already serves: %s",
					svc.Name, clash, other.Name, other.Stack, way)
			case ours.TakeOver == other.Stack:
				if name := orphaned(theirs, ours, stack.Services); name != "" {
					add("service %q takes over %s, to which stack %q redirects %s: add %[4]q to redirect_from, or "+
						"remove it from stack %[3]q first", svc.Name, clash, other.Stack, name)
				}
			default:
				var services []*api.ServiceSpec
				for _, s := range v.ServicesOf(other.Stack) {
					if !s.Removed {
						services = append(services, s.Spec)
					}
				}
				if name := orphaned(ours, theirs, services); name != "" {
					add("service %q redirects %s to %s, which stack %q takes over: add %[2]q to redirect_from there",
						svc.Name, name, clash, other.Stack)
				}
			}
		}
	}
	return problems
}

// orphaned returns a host name that nobody would serve once a route is taken over by one of another stack, which has
// the given services; or "". A route's redirects end with it.
func orphaned(given, taker *api.RouteSpec, services []*api.ServiceSpec) string {
	if !spec.NameClashes(given, given.Host, taker) {
		return ""
	}
	for _, name := range given.RedirectFrom {
		has := func(r *api.RouteSpec) bool { return spec.NameClashes(given, name, r) }
		if !slices.ContainsFunc(services, func(s *api.ServiceSpec) bool { return slices.ContainsFunc(s.Routes, has) }) {
			return name
		}
	}
	return ""
}

// samePort reports whether two ports can't both be published on a node.
func samePort(a, b *api.PortSpec) bool {
	return a.Publish > 0 && a.Publish == b.Publish &&
		(a.Protocol == api.ProtocolUDP) == (b.Protocol == api.ProtocolUDP) &&
		(a.HostIp == "" || b.HostIp == "" || a.HostIp == b.HostIp)
}
