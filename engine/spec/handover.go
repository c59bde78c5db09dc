package spec

import (
	"slices"

	"orch/engine/api"
)

// HandsOver reports whether one of two routes, each given with its stack, takes over from the other's stack.
func HandsOver(stackA string, a *api.RouteSpec, stackB string, b *api.RouteSpec) bool {
	return stackA != stackB && (a.TakeOver == stackB || b.TakeOver == stackA)
}

// NameClashes reports whether other competes with r for the requests to name, which is r's host or one of the names
// that r redirects. Unlike RouteClash, it ignores r's other names.
func NameClashes(r *api.RouteSpec, name string, other *api.RouteSpec) bool {
	if name != r.Host { // it is a redirect, which takes all paths of its name
		return slices.Contains(RouteNames(other), name)
	}
	return RouteClash(&api.RouteSpec{Host: r.Host, Path: r.Path, Tls: r.Tls, Prefix: r.Prefix}, other) != ""
}

// checkTakeOver reports a route that can't take over from the stack that it names.
func (v *validator) checkTakeOver(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	switch {
	case r.TakeOver == "":
		return
	case !IsName(r.TakeOver):
		v.problem(origin, "service %q: route %q: take_over must be the name of a stack, not %q",
			s.Name, r.Host, r.TakeOver)
	case r.TakeOver == v.spec.Name:
		v.problem(origin, "service %q: route %q: take_over names its own stack; name the stack that has the route now",
			s.Name, r.Host)
	}
}
