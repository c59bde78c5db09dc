package clusterapi

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/control/status"
	"orch/engine/security/audit"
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
	return connect.NewResponse(&api.ListRoutesResponse{Routes: all}), nil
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

// RetryRoute has the CAs asked for a host name's certificate now, despite earlier failures.
func (s *Server) RetryRoute(
	ctx context.Context, r *connect.Request[api.RetryRouteRequest],
) (*connect.Response[api.RetryRouteResponse], error) {
	if err := s.mayChange(ctx, ""); err != nil { // all stacks share the limits of the CAs
		return nil, err
	}
	v := s.Store.View()
	name, c, err := findIssuedCertificate(v, r.Msg.Host)
	if err != nil {
		return nil, err
	}
	if c.State != api.CertificateFailing {
		return nil, blocked("there is nothing to retry: the certificate of %s is %s", name, c.State)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "certificate " + name})
	err = s.certify(ctx, func(v state.View) []*api.Certify { return certs.Retry(v, name) })
	return respond(&api.RetryRouteResponse{}, err)
}

// RenewRoute replaces a host name's certificate and its key. The old one is in use until then.
func (s *Server) RenewRoute(
	ctx context.Context, r *connect.Request[api.RenewRouteRequest],
) (*connect.Response[api.RenewRouteResponse], error) {
	if err := s.mayChange(ctx, ""); err != nil { // all stacks share the limits of the CAs
		return nil, err
	}
	v := s.Store.View()
	name, c, err := findIssuedCertificate(v, r.Msg.Host)
	if err != nil {
		return nil, err
	}
	if c.State != api.CertificateValid {
		return nil, blocked("the certificate of %s is %s: `orch route ls` says why", name, c.State)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "certificate " + name})
	err = s.certify(ctx, func(v state.View) []*api.Certify {
		due := proto.CloneOf(v.Certificate(name))
		if due == nil { // its route was removed meanwhile
			return nil
		}
		due.RenewsAt = timestamppb.Now() // the leader's loop does the renewal
		return []*api.Certify{{Certificate: due}}
	})
	return respond(&api.RenewRouteResponse{}, err)
}

// findIssuedCertificate returns the name and the status of the certificate that a route's host name uses. For
// a.example.com, that may be *.example.com. It returns an error if no CA issues one.
func findIssuedCertificate(v state.View, host string) (name string, _ *api.CertificateStatus, _ error) {
	name = strings.ToLower(host)
	all := routeStatuses(v, time.Now())
	i := slices.IndexFunc(all, func(r *api.RouteStatus) bool { return r.Host == name })
	if i < 0 {
		return name, nil, notFound(v, "route", name)
	}
	if c := all[i].Certificate; c != nil {
		return certs.NameFor(v, name), c, nil
	}
	return name, nil, blocked("no CA issues the certificate of %s: its route has tls = %q", name, all[i].Spec.Tls)
}

// maxCertifyAttempts is how often certify tries if the leader's loop changes a certificate at the same time.
const maxCertifyAttempts = 10

// certify stores the rows that change returns for the current state.
func (s *Server) certify(ctx context.Context, change func(state.View) []*api.Certify) (err error) {
	for range maxCertifyAttempts {
		err = nil
		for _, c := range change(s.Store.View()) {
			if _, err = s.propose(ctx, &api.Command{Kind: &api.Command_Certify{Certify: c}}); err != nil {
				break
			}
		}
		if connect.CodeOf(err) != connect.CodeAborted { // Aborted means that a row has changed since it was read
			return err
		}
	}
	return err
}
