package clusterapi

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/certs"
	"orch/engine/security/audit"
	"orch/engine/state"
)

// RetryRoute has the CAs asked for a host name's certificate now, despite earlier failures.
func (s *Server) RetryRoute(
	ctx context.Context, r *connect.Request[api.RetryRouteRequest],
) (*connect.Response[api.RetryRouteResponse], error) {
	if err := s.mayChange(ctx, wholeCluster); err != nil { // all stacks share the limits of the CAs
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
	if err := s.mayChange(ctx, wholeCluster); err != nil { // all stacks share the limits of the CAs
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
		renewing := proto.CloneOf(v.Certificate(name))
		if renewing == nil { // its route was removed meanwhile
			return nil
		}
		renewing.RenewsAt = timestamppb.Now() // the leader's loop does the renewal
		return []*api.Certify{{Certificate: renewing}}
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
		if !hasLostRace(err) {
			return err
		}
	}
	return err
}
