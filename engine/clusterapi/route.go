package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/clusterapi/draft"
	"orch/engine/control/status"
	"orch/engine/spec"
	"orch/engine/state"
)

// ListRoutes returns the routes of all services, with their certificates.
func (s *Server) ListRoutes(
	context.Context, *connect.Request[api.ListRoutesRequest],
) (*connect.Response[api.ListRoutesResponse], error) {
	v, drafts := s.Store.View(), s.drafts()
	all := routeStatuses(v, time.Now())
	for _, r := range all {
		stack, _ := spec.SplitServiceID(r.Service)
		// Add why users of the route's password file can't log in. That is shown for the route, not for its redirects.
		if problem := drafts.UsersProblem(v, stack, r.Spec); problem != "" && r.Redirect == "" {
			r.Problem = strings.TrimPrefix(r.Problem+"; "+problem, "; ")
		}
	}
	addOwnCertificates(v, all, drafts.Key.Open)
	return connect.NewResponse(&api.ListRoutesResponse{Routes: all}), nil
}

// addOwnCertificates adds the states of the certificates that routes have in secrets.
func addOwnCertificates(v state.View, all []*api.RouteStatus, open func(id string, sealed []byte) ([]byte, error)) {
	byStack := map[string][]*api.RouteStatus{}
	for _, r := range all {
		if r.Spec.Tls == api.TLSSecret {
			stack, _ := spec.SplitServiceID(r.Service)
			byStack[stack] = append(byStack[stack], r)
		}
	}
	for stack, routes := range byStack {
		own := &certs.Own{View: v, Stack: stack, Open: open}
		declared := draft.Running(v, stack).GetSecrets()
		for _, r := range routes {
			r.OwnCertificate = own.Status(r.Spec, r.Host, declared, time.Now())
		}
	}
}

// routeStatuses returns a status for each host name of each route, sorted by host name and path.
func routeStatuses(v state.View, now time.Time) (all []*api.RouteStatus) {
	certificates := certs.Statuses(v, now)
	for _, svc := range v.Services() {
		if svc.Removed {
			continue
		}
		for _, r := range svc.Spec.GetRoutes() {
			problem := status.Route(v, r)
			for _, name := range spec.RouteNames(r) {
				host := hostStatus(v, svc, r, name)
				host.Problem = problem
				if r.Tls == api.TLSAcme || r.Tls == api.TLSInternal {
					host.Certificate = certificates[name]
				}
				all = append(all, host)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *api.RouteStatus) int {
		return cmp.Or(strings.Compare(a.Host, b.Host), strings.Compare(a.Path, b.Path))
	})
	return all
}

// hostStatus says where the requests for one of a route's host names go: its own, or one that is redirected to it.
func hostStatus(v state.View, svc *api.Service, r *api.RouteSpec, name string) *api.RouteStatus {
	out := &api.RouteStatus{Host: name, Service: svc.Id, Spec: r, HandOver: status.HandOver(v, svc, r, name)}
	// HandOver is a note for operators on a host name that two services' routes (rivals) both have.
	if out.HandOver == "" && v.Stack(svc.Stack).GetStopped() {
		out.HandOver = servedInstead(v, svc, r, name)
	}
	if name == r.Host {
		out.Path = spec.RoutePath(r)
		out.Maintenance = v.Maintenance(name)
	} else {
		out.Path = "/"
		out.Redirect = r.Host
	}
	return out
}

// servedInstead says which running service has taken a host name of a stopped stack's route, or returns "".
func servedInstead(v state.View, svc *api.Service, r *api.RouteSpec, name string) string {
	for _, rival := range v.AllRivals(svc, r) {
		if rival.Serves && !v.Stack(rival.Service.Stack).GetStopped() && spec.NameClashes(r, name, rival.Route) {
			return "stopped; served by " + rival.Service.Id
		}
	}
	return ""
}
