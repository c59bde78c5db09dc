package clusterapi

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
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
	all := routes(v, time.Now())
	for _, r := range all {
		stack, _ := spec.SplitServiceID(r.Service)
		if problem := drafts.UsersProblem(v, stack, r.Spec); problem != "" && r.Redirect == "" {
			r.Problem = strings.TrimPrefix(r.Problem+"; "+problem, "; ")
		}
	}
	return connect.NewResponse(&api.ListRoutesResponse{Routes: all}), nil
}

func routes(v state.View, now time.Time) (all []*api.RouteStatus) {
	certificates := certs.Statuses(v, now)
	for _, svc := range v.Services() {
		for _, r := range svc.Spec.GetRoutes() {
			if svc.Removed {
				continue
			}
			problem := status.Route(v, r)
			for _, name := range spec.RouteNames(r) {
				handOver := status.HandOver(v, svc, r, name)
				if handOver == "" && v.Stack(svc.Stack).GetStopped() {
					handOver = servedInstead(v, svc, r, name)
				}
				status := &api.RouteStatus{Host: name, Path: "/", Service: svc.Id, Redirect: r.Host, Spec: r}
				status.Problem, status.HandOver = problem, handOver
				if name == r.Host {
					status.Path, status.Redirect, status.Maintenance = spec.RoutePath(r), "", v.Maintenance(name)
				}
				if r.Tls == api.TLSAcme || r.Tls == api.TLSInternal {
					status.Certificate = certificates[name]
				}
				all = append(all, status)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *api.RouteStatus) int {
		return cmp.Or(strings.Compare(a.Host, b.Host), strings.Compare(a.Path, b.Path))
	})
	return all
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
	name, c, err := issued(v, r.Msg.Host)
	if err != nil {
		return nil, err
	}
	if c.State != api.CertificateFailing {
		return nil, blocked("there is nothing to retry: the certificate of %s is %s", name, c.State)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "certificate " + name})
	return connect.NewResponse(&api.RetryRouteResponse{}),
		s.certify(ctx, func(v state.View) []*api.Certify { return certs.Retry(v, name) })
}

// RenewRoute replaces a host name's certificate and its key. The old one is in use until then.
func (s *Server) RenewRoute(
	ctx context.Context, r *connect.Request[api.RenewRouteRequest],
) (*connect.Response[api.RenewRouteResponse], error) {
	if err := s.mayChange(ctx, ""); err != nil { // all stacks share the limits of the CAs
		return nil, err
	}
	v := s.Store.View()
	name, c, err := issued(v, r.Msg.Host)
	if err != nil {
		return nil, err
	}
	name = certs.NameFor(v, name)
	if c.State != api.CertificateValid {
		return nil, blocked("the certificate of %s is %s: `orch route ls` says why", name, c.State)
	}
	audit.Describe(ctx, &api.AuditEntry{About: "certificate " + name})
	return connect.NewResponse(&api.RenewRouteResponse{}), s.certify(ctx, func(v state.View) []*api.Certify {
		due := proto.CloneOf(v.Certificate(name))
		if due == nil { // its route was removed meanwhile
			return nil
		}
		due.RenewsAt = timestamppb.Now()
		return []*api.Certify{{Certificate: due}}
	})
}

// issued returns a host name of routes in lower case, and the state of its certificate. It returns an error if no CA
// issues one.
func issued(v state.View, host string) (name string, _ *api.CertificateStatus, _ error) {
	name = strings.ToLower(host)
	all := routes(v, time.Now())
	i := slices.IndexFunc(all, func(r *api.RouteStatus) bool { return r.Host == name })
	if i < 0 {
		return name, nil, notFound(v, "route", name)
	}
	if c := all[i].Certificate; c != nil {
		return name, c, nil
	}
	return name, nil, blocked("no CA issues the certificate of %s: its route has tls = %q", name, all[i].Spec.Tls)
}

// certifyAgain is how often certify looks again if the leader's loop has changed a certificate meanwhile.
const certifyAgain = 10

// certify stores the rows that change returns for the current state.
func (s *Server) certify(ctx context.Context, change func(state.View) []*api.Certify) (err error) {
	for range certifyAgain {
		err = nil
		for _, c := range change(s.Store.View()) {
			if _, err = s.propose(ctx, &api.Command{Kind: &api.Command_Certify{Certify: c}}); err != nil {
				break
			}
		}
		if connect.CodeOf(err) != connect.CodeAborted {
			return err
		}
	}
	return err
}

// GetRouteSettings returns how the cluster serves routes.
func (s *Server) GetRouteSettings(
	context.Context, *connect.Request[api.GetRouteSettingsRequest],
) (*connect.Response[api.RouteSettingsStatus], error) {
	return connect.NewResponse(routeSettings(s.Store.View())), nil
}

// routeSettings returns the settings with their defaults, and without keys.
func routeSettings(v state.View) *api.RouteSettingsStatus {
	out := &api.RouteSettingsStatus{Settings: state.Defaults(v.RouteSettings())}
	for _, d := range out.Settings.Directories {
		d.MacKey = nil
	}
	if out.Settings.Dns != nil {
		out.Settings.Dns.Key = nil
	}
	if t := out.Settings.Tracing; t != nil {
		t.Url = withoutCredentials(t.Url)
	}
	for _, i := range v.Issuers() {
		i = proto.CloneOf(i)
		i.Key = nil
		out.Issuers = append(out.Issuers, i)
	}
	return out
}

// withoutCredentials returns a URL with its user and its query masked, as they may be tokens.
func withoutCredentials(address string) string {
	const mask = "xxxxx"
	u, err := url.Parse(address)
	if err != nil {
		return mask
	}
	if u.User != nil {
		u.User = url.User(mask)
	}
	if u.RawQuery != "" {
		u.RawQuery = mask
	}
	return u.String()
}

// SetRouteSettings changes how the cluster serves routes.
func (s *Server) SetRouteSettings(
	ctx context.Context, r *connect.Request[api.SetRouteSettingsRequest],
) (*connect.Response[api.RouteSettingsStatus], error) {
	settings, err := s.settings(s.Store.View().RouteSettings(), r.Msg)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	_, err = s.propose(ctx, &api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: settings}})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(routeSettings(s.Store.View())), nil
}

// settings returns the settings after a change, or an error that names the invalid value.
func (s *Server) settings(old *api.RouteSettings, m *api.SetRouteSettingsRequest) (*api.RouteSettings, error) {
	settings := &api.RouteSettings{}
	if old != nil {
		settings = proto.CloneOf(old)
	}
	if m.HttpPort != nil {
		settings.HttpPort = *m.HttpPort
	}
	if m.HttpsPort != nil {
		settings.HttpsPort = *m.HttpsPort
	}
	all := state.Defaults(settings)
	if max(all.HttpPort, all.HttpsPort) > 65535 || all.HttpPort == all.HttpsPort {
		return nil, fmt.Errorf("routes need two different ports up to 65535, not %d and %d",
			all.HttpPort, all.HttpsPort)
	}
	if m.PublicHttpPort != nil {
		settings.PublicHttpPort = *m.PublicHttpPort
	}
	if m.PublicHttpsPort != nil {
		settings.PublicHttpsPort = *m.PublicHttpsPort
	}
	if http, https := state.PublicPorts(settings); max(http, https) > 65535 || http == https {
		return nil, fmt.Errorf("routes need two different public ports up to 65535, not %d and %d", http, https)
	}
	if m.Email != nil {
		if settings.Email = *m.Email; settings.Email != "" && !strings.Contains(settings.Email, "@") {
			return nil, fmt.Errorf("%q is not an e-mail address", settings.Email)
		}
	}
	if m.SetTrustedProxies {
		var err error
		if settings.TrustedProxies, err = networks(m.TrustedProxies); err != nil {
			return nil, err
		}
	}
	switch t := m.Tracing; {
	case t == nil:
	case t.Url == "":
		settings.Tracing = nil
	case hostOf(t.Url) == "":
		return nil, fmt.Errorf("%q is not the URL of a collector, such as http://collector:4318/v1/traces", t.Url)
	case t.Percent > 100:
		return nil, fmt.Errorf("cannot trace %d %% of the requests: use 0 to 100", t.Percent)
	default:
		settings.Tracing = t
	}
	if m.Dns != nil {
		var err error
		if settings.Dns, err = s.dns(settings.Dns, m.Dns); err != nil {
			return nil, err
		}
	}
	if len(m.Directories) > 0 {
		known := settings.Directories
		settings.Directories = nil
		for _, d := range m.Directories {
			d, err := s.directory(known, d)
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(settings.Directories, func(o *api.AcmeDirectory) bool { return o.Url == d.Url }) {
				return nil, fmt.Errorf("the CA %s is given twice", d.Url)
			}
			settings.Directories = append(settings.Directories, d)
		}
	}
	return settings, nil
}

// networks returns addresses and networks as CIDRs.
func networks(texts []string) (all []string, _ error) {
	for _, text := range texts {
		if a, err := netip.ParseAddr(text); err == nil {
			text = netip.PrefixFrom(a, a.BitLen()).String()
		}
		p, err := netip.ParsePrefix(text)
		if err != nil || p != p.Masked() {
			return nil, fmt.Errorf("%q is neither an address nor a network such as 10.0.0.0/8", text)
		}
		all = append(all, p.String())
	}
	return all, nil
}

// directory returns a CA with its key sealed. Fields that are empty stay as they are in known.
func (s *Server) directory(known []*api.AcmeDirectory, d *api.AcmeDirectory) (*api.AcmeDirectory, error) {
	u, err := url.Parse(d.Url)
	if err != nil || u.Scheme != "https" || u.Host == "" {
		return nil, fmt.Errorf("a CA must be the URL of its ACME directory, such as "+
			"https://ca.example.com/acme/acme/directory, not %q", d.Url)
	}
	if d.Roots != "" && !x509.NewCertPool().AppendCertsFromPEM([]byte(d.Roots)) {
		return nil, errors.New("the root certificates of the CA must be PEM")
	}
	if (d.KeyId == "") != (len(d.MacKey) == 0) {
		return nil, errors.New("an external account binding needs both its key id and its HMAC key")
	}
	out := &api.AcmeDirectory{Url: d.Url}
	if i := slices.IndexFunc(known, func(o *api.AcmeDirectory) bool { return o.Url == d.Url }); i >= 0 {
		out = known[i]
	}
	out.Roots = cmp.Or(d.Roots, out.Roots)
	if d.KeyId != "" {
		out.KeyId = d.KeyId
		out.MacKey, err = s.Key.Seal(state.BindingKey(d.Url), d.MacKey)
	}
	return out, err
}

// dns returns how the cluster changes DNS, with its key sealed. It returns nil if d has neither a server nor a command.
// An empty key stays as it is in known.
func (s *Server) dns(known, d *api.DnsSettings) (*api.DnsSettings, error) {
	switch {
	case d.Server != "" && d.Exec != "":
		return nil, errors.New("use either a DNS server or a DNS command, not both")
	case d.Exec != "":
		if path.Clean(d.Exec) != d.Exec || !path.IsAbs(d.Exec) {
			return nil, fmt.Errorf("the DNS command must be an absolute path on the engines without arguments, such "+
				"as /usr/local/bin/dns-hook, not %q", d.Exec)
		}
		return &api.DnsSettings{Exec: d.Exec}, nil
	case d.Server == "":
		return nil, nil
	}
	host, port, err := net.SplitHostPort(d.Server)
	if err != nil {
		host, port = strings.Trim(d.Server, "[]"), "53"
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" ||
		strings.ContainsAny(host, "/ ") {
		return nil, fmt.Errorf("a DNS server must be an address, such as ns1.example.com:53, not %q", d.Server)
	}
	out := &api.DnsSettings{Server: net.JoinHostPort(host, port), KeyName: cmp.Or(d.KeyName, known.GetKeyName())}
	switch {
	case len(d.Key) > 0 && out.KeyName != "":
		out.Key, err = s.Key.Seal(state.DNSKey(out.KeyName), d.Key)
		return out, err
	case len(known.GetKey()) == 0 || out.KeyName != known.KeyName:
		return nil, errors.New("updates of a DNS server need the name of a TSIG key, and its secret")
	}
	out.Key = known.Key
	return out, nil
}
