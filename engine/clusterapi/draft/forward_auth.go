package draft

import (
	"fmt"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// authLoopWarnings returns a warning for each route that would have to check its own forward_auth requests.
func authLoopWarnings(v state.View, stack *api.StackSpec) (all []string) {
	var own []*api.RouteSpec
	for _, s := range stack.Services {
		own = append(own, s.Routes...)
	}
	if !slices.ContainsFunc(own, func(r *api.RouteSpec) bool { return r.ForwardAuth.GetUrl() != "" }) {
		return nil
	}
	routes := slices.Clone(own)
	// nil leaves the stack's deployed routes out, since the draft's replace them.
	others := declarationsAfter(v, stack.Name, nil).services
	for _, id := range slices.Sorted(maps.Keys(others)) {
		routes = append(routes, others[id].Routes...)
	}
	for start, r := range own {
		if isInAuthLoop(routes, start) { // the stack's own routes come first in routes
			all = append(all, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf("warning: the forward_auth url of "+
				"route %s leads back to that route, so requests get status 508 unless a load balancer sends the "+
				"url elsewhere; give the url's path a route without forward_auth, or pass the service instead",
				r.Host+spec.RoutePath(r))}.Error())
		}
	}
	return all
}

// isInAuthLoop reports whether following the forward_auth urls from routes[start] leads back to that route.
func isInAuthLoop(routes []*api.RouteSpec, start int) bool {
	visited := map[int]bool{}
	next := spec.AuthRoute(routes[start].ForwardAuth, routes)
	for next >= 0 && !visited[next] {
		visited[next] = true
		next = spec.AuthRoute(routes[next].ForwardAuth, routes)
	}
	return visited[start]
}
