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
	routes, others := slices.Clone(own), declaredBy(v, stack.Name, nil).services
	for _, id := range slices.Sorted(maps.Keys(others)) {
		routes = append(routes, others[id].Routes...)
	}
	for start, r := range own {
		asked := map[int]bool{}
		for i := spec.AuthRoute(r.ForwardAuth, routes); i >= 0 && !asked[i]; {
			asked[i], i = true, spec.AuthRoute(routes[i].ForwardAuth, routes)
		}
		if asked[start] {
			all = append(all, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf("warning: the forward_auth url of "+
				"route %s leads back to that route, so requests get status 508 unless a load balancer sends the "+
				"url elsewhere; give the url's path a route without forward_auth, or pass the service instead",
				r.Host+spec.RoutePath(r))}.Error())
		}
	}
	return all
}
