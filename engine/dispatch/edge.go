package dispatch

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// Nodes don't all get the same rows of the endpoint table. A node that serves no routes gets neither routes nor their
// secrets, an older agent must not serve routes that it would misunderstand, and a node that is being drained has to
// say so on its health path. A node's edge is one number that stands for its variant: the command set (the version of
// the protocol) of its agent, or noRoutes, with one more bit for a drain.

// noRoutes is the edgeSet of a node whose labels say that it serves no routes. No agent has the command set 0.
const noRoutes = 0

// edgeSet returns the newest command set whose features of routes a node's agent understands, or noRoutes.
func edgeSet(n *api.Node) uint32 {
	if !api.ServesRoutes(n.GetLabels()) {
		return noRoutes
	}
	return min(state.AgentSet(n), state.CommandSet)
}

// drainingEdge is a bit that marks the edge of a node that is being drained, whose health path has to fail.
const drainingEdge = 1 << 15

// edgeOf returns which variant of the table a node gets: its edgeSet, with the bit drainingEdge if that applies. Nodes
// with the same edge share their frames and stamps.
func edgeOf(n *api.Node) uint32 {
	set := edgeSet(n)
	if set != noRoutes && n.GetAvailability() == api.NodeDrain {
		return set | drainingEdge
	}
	return set
}

// limitRoutes reduces the routes in a service's row to what nodes with the given edgeSet can serve.
func limitRoutes(s *api.EndpointService, set uint32) {
	if set == noRoutes {
		s.Routes = nil
		s.Secrets, s.Configs = nil, nil
		return
	}
	s.Routes = routesFor(set, s.Routes)
}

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
