package state

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// A release may move a route to another service of its stack, as when it renames the service or puts a proxy in front
// of it. The old service then keeps the requests until a task of the new one is ready. It either still declares the
// route, because it is removed last or its update hasn't begun, or it has the route in its stable spec.
//
// Unlike a hand-over between stacks, this isn't recorded. If the new tasks fail before the release has ended, the
// requests return to the old service.

// ClaimedRoutes returns the routes that are moving away from a service, followed by those that it declares.
func (v View) ClaimedRoutes(svc *api.Service) (claimed []*api.RouteSpec) {
	if svc.Removed {
		return nil // while its tasks stop, its route for /api must not hide another service's route for /
	}
	for _, r := range DroppedRoutes(svc) {
		if v.SuccessorOf(svc, r) != nil {
			claimed = append(claimed, r)
		}
	}
	return append(claimed, svc.Spec.GetRoutes()...)
}

// DroppedRoutes returns the routes in the stable spec of a service that it no longer declares, but could still serve.
// svc may be nil.
func DroppedRoutes(svc *api.Service) (dropped []*api.RouteSpec) {
	if len(svc.GetStableSpec().GetRoutes()) == 0 || svc.StableSpec == svc.Spec {
		return nil
	}
	isDeclared := map[string]bool{} // saves comparing each pair of a service with many routes
	for _, r := range svc.Spec.Routes {
		isDeclared[r.Host+r.Path] = true
	}
	for _, r := range svc.StableSpec.Routes {
		if isDeclared[r.Host+r.Path] || hasClashingRoute(svc.Spec, r) {
			continue
		}
		if slices.Contains(spec.StreamPorts(svc.Spec), r.Port) {
			dropped = append(dropped, r)
		}
	}
	return dropped
}

// SuccessorOf returns the service to which a release is moving one of the DroppedRoutes of svc, or nil. The successor
// may not have the route yet, as it only gets its new spec when its update begins.
func (v View) SuccessorOf(svc *api.Service, dropped *api.RouteSpec) *api.Service {
	for _, declared := range v.Release(svc.Stack, svc.Release).GetSpec().GetServices() {
		if !hasClashingRoute(declared, dropped) {
			continue
		}
		successor := v.Service(spec.ServiceID(svc.Stack, declared.Name))
		if successor != nil && !v.Idle(successor) && !hasClashingRoute(successor.StableSpec, dropped) {
			return successor
		}
	}
	return nil
}

func hasClashingRoute(s *api.ServiceSpec, r *api.RouteSpec) bool {
	clashes := func(other *api.RouteSpec) bool { return spec.RouteClash(r, other) != "" }
	return slices.ContainsFunc(s.GetRoutes(), clashes)
}

// RivalsInStack returns the routes of the other services of a stack that take the same requests as one of the
// ClaimedRoutes of svc.
func (v View) RivalsInStack(svc *api.Service, r *api.RouteSpec) (all []Rival) {
	for _, other := range v.possibleRivalsInStack(svc, r) {
		for _, theirs := range v.ClaimedRoutes(other) {
			if spec.RouteClash(r, theirs) != "" {
				serves := v.prevailsInStack(other, theirs, svc, r)
				all = append(all, Rival{Service: other, Route: theirs, Serves: serves})
			}
		}
	}
	return all
}

// possibleRivalsInStack returns the other services of a stack that may claim a route, sorted by id.
func (v View) possibleRivalsInStack(svc *api.Service, r *api.RouteSpec) (all []*api.Service) {
	_, keys := claimKeys(nil, r)
	for _, key := range keys {
		all = append(all, find[*api.Service](v, servicesByFeature, key)...)
		all = append(all, find[*api.Service](v, servicesByFeature, droppedClaim+key)...)
	}
	all = slices.DeleteFunc(all, func(o *api.Service) bool { return o.Stack != svc.Stack || o.Id == svc.Id })
	slices.SortFunc(all, func(a, b *api.Service) int { return cmp.Compare(a.Id, b.Id) })
	return slices.Compact(all)
}

// prevailsInStack is prevails for two services of one stack. Exactly one of them does.
func (v View) prevailsInStack(
	svc *api.Service, route *api.RouteSpec, rival *api.Service, rivalRoute *api.RouteSpec,
) bool {
	if v.Idle(svc) != v.Idle(rival) {
		return v.Idle(rival)
	}
	if v.canTakeRequests(svc) != v.canTakeRequests(rival) {
		return v.canTakeRequests(svc)
	}
	// Otherwise the service to which the route moves gets the requests. If neither is ready, they wait for its tasks.
	isDeclared := slices.Contains(svc.Spec.Routes, route)
	if isDeclared != slices.Contains(rival.Spec.Routes, rivalRoute) {
		return isDeclared
	}
	if svc.Release != rival.Release {
		return svc.Release > rival.Release
	}
	return svc.Id < rival.Id
}
