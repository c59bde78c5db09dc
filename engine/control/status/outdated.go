package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/state"
)

// awaitAgents notes the nodes that are too old for the service's routes, aliases or roles, which all nodes serve
// wherever its tasks run. The service waits while no node can serve its routes. It has to follow judge, whose result it
// may overrule. firstWarning shows the note, s.outdated.
func (s *summary) awaitAgents() {
	if routes := s.svc.Spec.Routes; len(routes) > 0 {
		isEdge := func(n *api.Node) bool { return isUp(n) && api.ServesRoutes(n.Labels) }
		need := state.RouteNeed(routes...)
		s.outdated = s.tooOld("routes", need, isEdge)
		serves := func(n *api.Node) bool { return isEdge(n) && state.AgentSet(n) >= need.Set }
		looksFine := s.Converged && s.Ready > 0
		if s.outdated != "" && looksFine && !slices.ContainsFunc(s.view.Nodes(), serves) {
			s.setPending(api.ServiceWaiting, s.outdated)
			s.outdated = "" // the warning would repeat the reason
			return
		}
	}
	// Only the first warning is shown, since the same upgrade resolves all of them.
	if aliases := s.svc.Spec.Aliases; len(aliases) > 0 && s.outdated == "" {
		s.outdated = s.tooOld("aliases", state.TrafficNeed(&api.EndpointService{Aliases: aliases}), isUp)
	}
	if roles := state.ServedRoles(s.svc); len(roles) > 0 && s.outdated == "" {
		s.outdated = s.tooOld("roles", state.TrafficNeed(&api.EndpointService{Roles: roles}), isUp)
	}
}

func isUp(n *api.Node) bool { return n.Status == api.NodeUp }

// maxOutdated is how many nodes a warning names.
const maxOutdated = 3

// tooOld returns a warning that names the relevant nodes whose agents don't meet a need, or "".
func (s *summary) tooOld(what string, need state.Need, isRelevant func(*api.Node) bool) string {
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
