package status

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A route with take_over moves a host name from one stack to another without a gap. Until its own stack is ready, the
// other stack's route goes on serving. Each of the two routes is the other's rival, and rival.Serves says that the
// rival gets the requests now.

// HandOver says which service gets the requests for one of a route's host names, and why. It returns "" unless another
// service has a route for them, too.
func HandOver(v state.View, svc *api.Service, r *api.RouteSpec, name string) string {
	var all []string
	for _, rival := range v.Rivals(svc, r) {
		if !spec.NameClashes(r, name, rival.Route) {
			continue
		}
		other := rival.Service
		var text string
		switch {
		case rival.Serves && v.Idle(svc): // it is stopped, removed or scaled to 0
			text = fmt.Sprintf("served by %s while %s has no tasks", other.Id, svc.Id)
		case rival.Serves && hasYetToTakeOver(v, svc, r, other):
			text = fmt.Sprintf("served by %s until %s", other.Id, takeoverCondition(v, svc, r))
		case rival.Serves:
			text = fmt.Sprintf("served by %s, which has taken it over", other.Id)
		case v.Idle(other):
			text = fmt.Sprintf("serves while %s has no tasks", other.Id)
		case hasYetToTakeOver(v, other, rival.Route, svc):
			text = "serves until " + takeoverCondition(v, other, rival.Route)
		default:
			text = "serves in place of " + other.Id
		}
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	for _, rival := range v.RivalsInStack(svc, r) {
		if rival.Serves && !v.Idle(rival.Service) && spec.NameClashes(r, name, rival.Route) {
			all = append(all, movingRouteText(svc, rival.Service))
		}
	}
	return strings.Join(slices.Compact(all), "; ")
}

// movingRouteText says why another service of the same stack serves a route of svc.
func movingRouteText(svc, serving *api.Service) string {
	if serving.Release > svc.Release {
		return fmt.Sprintf("served by %s, which has taken it over", serving.Id)
	}
	return fmt.Sprintf("served by %s until a task of %s is ready", serving.Id, svc.Id)
}

// hasYetToTakeOver reports whether a route has yet to take over from another service.
func hasYetToTakeOver(v state.View, svc *api.Service, r *api.RouteSpec, from *api.Service) bool {
	return r.TakeOver == from.Stack && !v.HasTakenOver(svc.Stack, r)
}

// takeoverCondition describes what a route waits for before it takes over.
func takeoverCondition(v state.View, svc *api.Service, r *api.RouteSpec) string {
	switch v.Awaits(svc, r) {
	case state.AwaitsRelease:
		return fmt.Sprintf("a release of stack %s succeeds", svc.Stack)
	case state.AwaitsCertificate:
		return fmt.Sprintf("the certificate for %s is issued", svc.Id)
	default:
		return fmt.Sprintf("a task of %s is ready", svc.Id)
	}
}
