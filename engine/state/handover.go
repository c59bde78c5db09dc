package state

import (
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Two stacks may have routes for the same requests if one of the routes names the other stack in take_over. Nodes get
// only one of them. Apply records in Stack.taken_over when a route is able to serve, so that the requests don't return
// to the other stack when tasks restart.
//
// For example, the stack blue serves example.com, and green declares the same route with take_over = "blue". blue keeps
// the requests until green's release has succeeded and one of its tasks is ready (Awaits). From then on green has them,
// until it is stopped, scaled to 0 or removed, or drops the route.

// Rival is the route of another service that takes the same requests as a given one.
type Rival struct {
	Service *api.Service
	Route   *api.RouteSpec
	Serves  bool // it gets the requests, and the given route doesn't
}

// Rivals returns the rivals with which a service's route has a hand-over.
func (v View) Rivals(svc *api.Service, r *api.RouteSpec) (all []Rival) {
	for _, rival := range v.rivalsInOtherStacks(svc, r) {
		if spec.HandsOver(svc.Stack, r, rival.Service.Stack, rival.Route) {
			all = append(all, rival)
		}
	}
	return all
}

// AllRivals is like Rivals, but includes the rivals without a hand-over. Those exist because a stack may declare the
// same route as a stopped stack, or move it between its own services (route_move.go).
func (v View) AllRivals(svc *api.Service, r *api.RouteSpec) []Rival {
	return append(v.rivalsInOtherStacks(svc, r), v.RivalsInStack(svc, r)...)
}

func (v View) rivalsInOtherStacks(svc *api.Service, r *api.RouteSpec) (all []Rival) {
	for _, other := range v.claimants(svc.Stack, nil, r) { // the services of other stacks that may have this route
		for _, theirs := range other.Spec.GetRoutes() {
			if spec.RouteClash(r, theirs) != "" {
				all = append(all, Rival{Service: other, Route: theirs, Serves: v.prevails(other, theirs, svc, r)})
			}
		}
	}
	return all
}

// prevails reports whether a service's route gets the requests, and not the clashing route of a rival service.
func (v View) prevails(svc *api.Service, route *api.RouteSpec, rival *api.Service, rivalRoute *api.RouteSpec) bool {
	if isRivalIdle := v.Idle(rival); isRivalIdle != v.Idle(svc) {
		return isRivalIdle // only one of them can serve
	}
	if !spec.HandsOver(svc.Stack, route, rival.Stack, rivalRoute) {
		// Neither route names the other's stack, so neither prevails.
		return false
	}
	rank := v.handOverRank(svc.Stack, route, rival.Stack)
	rivalRank := v.handOverRank(rival.Stack, rivalRoute, svc.Stack)
	if rank != rivalRank {
		return rank > rivalRank
	}
	// Each route names the other's stack, and neither is ahead. The older service keeps the requests.
	created, rivalCreated := svc.CreatedAt.AsTime(), rival.CreatedAt.AsTime()
	if !created.Equal(rivalCreated) {
		return created.Before(rivalCreated)
	}
	return svc.Id < rival.Id
}

// handOverRank returns how strong the claim of a stack's route is against a rival stack. The higher rank prevails.
func (v View) handOverRank(stack string, r *api.RouteSpec, rivalStack string) uint64 {
	const (
		waiting   = 0 // it has yet to take over
		incumbent = 1 // it takes nothing over from the rival
	)
	if r.TakeOver != rivalStack {
		return incumbent
	}
	takenAt := v.Stack(stack).GetTakenOver()[handOverKey(r)] // the index of a log entry
	if takenAt == 0 {
		return waiting
	}
	return incumbent + takenAt // if each route has taken over from the other, the later one counts
}

// ServedRoutes returns the routes of a service without the host names that their rivals serve.
func (v View) ServedRoutes(svc *api.Service) (all []*api.RouteSpec) {
	for _, r := range v.ClaimedRoutes(svc) {
		served := r
		for _, rival := range v.AllRivals(svc, r) {
			if rival.Serves && served != nil {
				served = withoutNamesOf(served, rival.Route)
			}
		}
		if served != nil {
			all = append(all, served)
		}
	}
	return all
}

// withoutNamesOf returns a route without the redirects that another route takes, or nil if that takes the requests for
// its host name.
func withoutNamesOf(r, other *api.RouteSpec) *api.RouteSpec {
	if spec.NameClashes(r, r.Host, other) {
		return nil
	}
	rest := proto.CloneOf(r)
	rest.RedirectFrom = slices.DeleteFunc(rest.RedirectFrom, func(name string) bool {
		return spec.NameClashes(r, name, other)
	})
	return rest
}

// Idle reports whether a service is to have no tasks, and no request would change that.
func (v View) Idle(svc *api.Service) bool {
	isScaledToZero := svc.Spec.GetMode() == api.ModeReplicated && Replicas(svc) == 0 && !IsAsleep(svc)
	return isScaledToZero || svc.Removed || v.Stack(svc.Stack).GetStopped()
}

// handOverKey returns the key of a route in Stack.taken_over.
func handOverKey(r *api.RouteSpec) string { return r.TakeOver + " " + r.Host + r.Path }

// HasTakenOver reports whether a route of a stack has been able to serve since it was declared.
func (v View) HasTakenOver(stack string, r *api.RouteSpec) bool {
	return v.Stack(stack).GetTakenOver()[handOverKey(r)] > 0
}

// Awaited is what keeps a route from taking over.
type Awaited int

// What a route may wait for before it takes over.
const (
	AwaitsNothing     Awaited = iota
	AwaitsRelease             // no release with the route has succeeded, or a later one had none
	AwaitsTask                // no task of the service serves, and it isn't asleep
	AwaitsCertificate         // the cluster has yet to obtain the certificate that replaces the other stack's own
)

// Awaits returns what keeps a service's route from taking over, if it hasn't yet.
func (v View) Awaits(svc *api.Service, r *api.RouteSpec) Awaited {
	switch {
	case !v.isStableRoute(svc, r):
		return AwaitsRelease
	case !v.canTakeRequests(svc):
		return AwaitsTask
	case v.lacksCertificateToTakeOver(svc, r):
		return AwaitsCertificate
	}
	return AwaitsNothing
}

// isStableRoute reports whether the stable release of a service's stack has a route with the same hand-over.
func (v View) isStableRoute(svc *api.Service, r *api.RouteSpec) bool {
	stable := v.Release(svc.Stack, v.Stack(svc.Stack).GetStableRelease())
	routes := spec.Find(stable.GetSpec().GetServices(), svc.Name).GetRoutes()
	return slices.ContainsFunc(routes, func(other *api.RouteSpec) bool { return handOverKey(other) == handOverKey(r) })
}

// canTakeRequests reports whether a service has a task in rotation, or a request would wake it.
func (v View) canTakeRequests(svc *api.Service) bool {
	if v.Idle(svc) {
		return false
	}
	isInRotation := func(t *api.Task) bool { return RotationOf(t) == In }
	return IsAsleep(svc) || slices.ContainsFunc(v.TasksOf(svc.Id), isInRotation)
}

// lacksCertificateToTakeOver reports whether a route needs a certificate that the cluster hasn't obtained yet, while a
// rival works without it.
func (v View) lacksCertificateToTakeOver(svc *api.Service, r *api.RouteSpec) bool {
	if !usesClusterCertificate(r) || len(v.Certificate(r.Host).GetChain()) > 0 {
		return false
	}
	return slices.ContainsFunc(v.Rivals(svc, r), func(rival Rival) bool { return !usesClusterCertificate(rival.Route) })
}

func usesClusterCertificate(r *api.RouteSpec) bool {
	return r.Tls == api.TLSAcme || r.Tls == api.TLSInternal
}

// noteHandOvers records the routes that a stack is able to take over now, and forgets those that it no longer serves.
func (w *writer) noteHandOvers(stack string) {
	st := w.Stack(stack)
	if st == nil {
		return
	}
	taken := map[string]uint64{}
	for _, svc := range find[*api.Service](w.View, servicesByFeature, takesOverIn+stack) {
		for _, r := range svc.Spec.Routes {
			if r.TakeOver == "" || w.Idle(svc) {
				continue
			}
			key := handOverKey(r)
			if takenAt := st.TakenOver[key]; takenAt > 0 {
				taken[key] = takenAt // it keeps the requests even while no task is ready
			} else if w.Awaits(svc, r) == AwaitsNothing {
				taken[key] = w.index
			}
		}
	}
	if !maps.Equal(taken, st.TakenOver) {
		st = proto.CloneOf(st)
		st.TakenOver = taken
		w.put(stackTable, st)
	}
}

// noteWaitingHandOvers is called when a service gets a task in rotation or a certificate. That may be the last thing
// that one of its routes needs to take over. svc may be nil.
func (w *writer) noteWaitingHandOvers(svc *api.Service) {
	isWaiting := func(r *api.RouteSpec) bool { return r.TakeOver != "" && !w.HasTakenOver(svc.Stack, r) }
	if slices.ContainsFunc(svc.GetSpec().GetRoutes(), isWaiting) {
		w.noteHandOvers(svc.Stack)
	}
}
