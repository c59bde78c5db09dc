package state

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
)

// Two stacks may have routes for the same requests if one of the routes names the other stack in take_over. Nodes get
// only one of them. Apply records in Stack.taken_over when a route is able to serve, so that the requests don't return
// to the other stack when tasks restart.

// Rival is the route of another stack that takes the same requests as a given one.
type Rival struct {
	Service *api.Service
	Route   *api.RouteSpec
	Serves  bool // it gets the requests, and the given route doesn't
}

// Rivals returns the rivals with which a service's route has a hand-over.
func (v View) Rivals(svc *api.Service, r *api.RouteSpec) []Rival {
	return slices.DeleteFunc(v.AllRivals(svc, r), func(rival Rival) bool {
		return !spec.HandsOver(svc.Stack, r, rival.Service.Stack, rival.Route)
	})
}

// AllRivals also returns the rivals without a hand-over, such as a stack that has got the route of a stopped one.
func (v View) AllRivals(svc *api.Service, r *api.RouteSpec) (all []Rival) {
	for _, other := range v.claimants(svc.Stack, nil, r) {
		for _, theirs := range other.Spec.GetRoutes() {
			if spec.RouteClash(r, theirs) != "" {
				all = append(all, Rival{other, theirs, v.prevails(other, theirs, svc, r)})
			}
		}
	}
	return all
}

// prevails reports whether the route a of service x gets the requests, and not its rival b of service y.
func (v View) prevails(x *api.Service, a *api.RouteSpec, y *api.Service, b *api.RouteSpec) bool {
	if idle := v.Idle(y); idle != v.Idle(x) {
		return idle
	}
	if !spec.HandsOver(x.Stack, a, y.Stack, b) {
		return false
	}
	// A route that takes nothing over ranks above one that has yet to, and below one that has. If each route names the
	// other's stack, the later hand-over counts.
	rank := func(svc *api.Service, r *api.RouteSpec, from string) uint64 {
		if r.TakeOver != from {
			return 1
		}
		return 2 * v.Stack(svc.Stack).GetTakenOver()[handOverKey(r)]
	}
	return cmp.Or(cmp.Compare(rank(x, a, y.Stack), rank(y, b, x.Stack)),
		y.CreatedAt.AsTime().Compare(x.CreatedAt.AsTime()), cmp.Compare(y.Id, x.Id)) > 0
}

// ServedRoutes returns the routes of a service without the host names that their rivals serve.
func (v View) ServedRoutes(svc *api.Service) (all []*api.RouteSpec) {
	for _, r := range svc.Spec.GetRoutes() {
		served := r
		for _, rival := range v.AllRivals(svc, r) {
			if rival.Serves && served != nil {
				served = without(served, rival.Route)
			}
		}
		if served != nil {
			all = append(all, served)
		}
	}
	return all
}

// without returns what is left of a route beside another one, or nil if that takes the requests for its host name.
func without(r, other *api.RouteSpec) *api.RouteSpec {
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
	none := svc.Spec.GetMode() == api.ModeReplicated && Replicas(svc) == 0 && !IsAsleep(svc)
	return none || svc.Removed || v.Stack(svc.Stack).GetStopped()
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
	stable := v.Release(svc.Stack, v.Stack(svc.Stack).GetStableRelease())
	isSame := func(other *api.RouteSpec) bool { return handOverKey(other) == handOverKey(r) }
	serves := func(t *api.Task) bool { return RotationOf(t) == In }
	lacksCertificate := func(name string) bool { return len(v.Certificate(name).GetChain()) == 0 }
	isIssued := func(r *api.RouteSpec) bool { return r.Tls == api.TLSAcme || r.Tls == api.TLSInternal }
	hasOwn := func(rival Rival) bool { return !isIssued(rival.Route) }
	switch {
	case !slices.ContainsFunc(spec.Find(stable.GetSpec().GetServices(), svc.Name).GetRoutes(), isSame):
		return AwaitsRelease
	case v.Idle(svc) || !IsAsleep(svc) && !slices.ContainsFunc(v.TasksOf(svc.Id), serves):
		return AwaitsTask
	case isIssued(r) && lacksCertificate(r.Host) && slices.ContainsFunc(v.Rivals(svc, r), hasOwn):
		return AwaitsCertificate
	}
	return AwaitsNothing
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
			switch key := handOverKey(r); {
			case r.TakeOver == "" || w.Idle(svc):
			case st.TakenOver[key] > 0:
				taken[key] = st.TakenOver[key]
			case w.Awaits(svc, r) == AwaitsNothing:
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

// noteServing calls noteHandOvers for a service that has got a task in rotation or a certificate, if it waits for that.
func (w *writer) noteServing(svc *api.Service) {
	if slices.ContainsFunc(svc.GetSpec().GetRoutes(), func(r *api.RouteSpec) bool {
		return r.TakeOver != "" && !w.HasTakenOver(svc.Stack, r)
	}) {
		w.noteHandOvers(svc.Stack)
	}
}
