// Legacy: agents of any earlier release, which would ignore the options of routes that are newer than they are.

package dispatch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// nobody is a network without clients.
const nobody = "0.0.0.0/32"

// routesFor returns routes as an agent of a command set gets them. One that the agent would get wrong admits nobody
// there until it is upgraded. Leaving it out would not do: the requests for /admin, say, would go to the route for /,
// which may ask for no client certificate.
func routesFor(set uint32, routes []*api.RouteSpec) []*api.RouteSpec {
	if set >= state.CommandSet {
		return routes
	}
	routes = slices.Clone(routes)
	for i, r := range routes {
		if state.RouteNeed(r).Set > set {
			routes[i] = proto.CloneOf(r)
			routes[i].Allow = []string{nobody}
		}
	}
	return routes
}
