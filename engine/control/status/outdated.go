package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// outdatedAgentsWarning names the nodes that are too old for the service's routes, aliases or roles, which all nodes
// serve wherever its tasks run. One of the three is enough, since the same upgrade resolves all of them.
func (s *summary) outdatedAgentsWarning() string {
	if s.obstacle == outdatedAgents {
		return "" // it would repeat the reason
	}
	warning := s.outdatedForRoutes()
	if aliases := s.svc.Spec.Aliases; len(aliases) > 0 && warning == "" {
		warning = s.describeOutdated("aliases", state.TrafficNeed(&api.EndpointService{Aliases: aliases}), isUp)
	}
	if roles := state.ServedRoles(s.svc); len(roles) > 0 && warning == "" {
		warning = s.describeOutdated("roles", state.TrafficNeed(&api.EndpointService{Roles: roles}), isUp)
	}
	return warning
}

// outdatedForRoutes names the nodes that should serve the service's routes but are too old, or returns "".
func (s *summary) outdatedForRoutes() string {
	if len(s.svc.Spec.Routes) == 0 {
		return ""
	}
	return s.describeOutdated("routes", state.RouteNeed(s.svc.Spec.Routes...), shouldServeRoutes)
}

func (s *summary) canAnyNodeServeRoutes() bool {
	need := state.RouteNeed(s.svc.Spec.Routes...)
	return slices.ContainsFunc(s.view.Nodes(), func(n *api.Node) bool {
		return shouldServeRoutes(n) && state.AgentSet(n) >= need.Set
	})
}

func shouldServeRoutes(n *api.Node) bool { return isUp(n) && api.ServesRoutes(n.Labels) }

func isUp(n *api.Node) bool { return n.Status == api.NodeUp }

// maxOutdated is how many nodes a warning names.
const maxOutdated = 3

// describeOutdated returns a warning that names the relevant nodes whose agents don't meet a need, or "".
func (s *summary) describeOutdated(what string, need state.Need, isRelevant func(*api.Node) bool) string {
	var names []string
	for _, n := range s.view.NodesBefore(need.Set) {
		if isRelevant(n) {
			names = append(names, n.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	slices.Sort(names)
	where := strings.Join(names[:min(len(names), maxOutdated)], ", ")
	if len(names) > maxOutdated {
		where += fmt.Sprintf(" and %d more nodes", len(names)-maxOutdated)
	}
	return fmt.Sprintf("its %s wait on %s, where orch is too old for %s: run `orch upgrade`",
		what, where, need.Feature)
}
