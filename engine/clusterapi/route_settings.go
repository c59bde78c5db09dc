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

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// GetRouteSettings returns how the cluster serves routes.
func (s *Server) GetRouteSettings(
	context.Context, *connect.Request[api.GetRouteSettingsRequest],
) (*connect.Response[api.RouteSettingsStatus], error) {
	return connect.NewResponse(routeSettings(s.Store.View())), nil
}

// routeSettings returns the settings with their defaults, and without keys.
func routeSettings(v state.View) *api.RouteSettingsStatus {
	out := &api.RouteSettingsStatus{Settings: state.WithRouteDefaults(v.RouteSettings())} // a copy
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
	settings, err := s.changedRouteSettings(s.Store.View().RouteSettings(), r.Msg)
	if err != nil {
		return nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	// The settings still have the epoch that was read, so Apply refuses them after a concurrent change.
	_, err = s.propose(ctx, &api.Command{Kind: &api.Command_PutRouteSettings{PutRouteSettings: settings}})
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(routeSettings(s.Store.View())), nil
}

// changedRouteSettings returns the settings after a request, or an error that names the invalid value. What the request
// leaves out stays as it is.
func (s *Server) changedRouteSettings(
	old *api.RouteSettings, m *api.SetRouteSettingsRequest,
) (*api.RouteSettings, error) {
	settings := &api.RouteSettings{}
	if old != nil {
		settings = proto.CloneOf(old)
	}
	err := setRoutePorts(settings, m)
	if err != nil {
		return nil, err
	}
	if m.Email != nil {
		settings.Email = *m.Email
		if settings.Email != "" && !strings.Contains(settings.Email, "@") {
			return nil, fmt.Errorf("%q is not an e-mail address", settings.Email)
		}
	}
	if m.SetTrustedProxies { // the flag tells an empty list from one that was left out
		if settings.TrustedProxies, err = parseNetworks(m.TrustedProxies); err != nil {
			return nil, err
		}
	}
	if t := m.Tracing; t != nil {
		switch {
		case t.Url == "":
			settings.Tracing = nil
		case hostOf(t.Url) == "":
			return nil, fmt.Errorf("%q is not the URL of a collector, such as http://collector:4318/v1/traces", t.Url)
		case t.Percent > 100:
			return nil, fmt.Errorf("cannot trace %d %% of the requests: use 0 to 100", t.Percent)
		default:
			settings.Tracing = t
		}
	}
	if m.Dns != nil {
		if settings.Dns, err = s.changedDNS(settings.Dns, m.Dns); err != nil {
			return nil, err
		}
	}
	if len(m.Directories) > 0 {
		if settings.Directories, err = s.changedDirectories(settings.Directories, m.Directories); err != nil {
			return nil, err
		}
	}
	return settings, nil
}

// setRoutePorts sets the ports that a request has, and checks them together with the others. Nodes listen on the first
// pair. Clients connect to the public pair, which differs if something in front of the nodes forwards the ports.
func setRoutePorts(settings *api.RouteSettings, m *api.SetRouteSettingsRequest) error {
	if m.HttpPort != nil {
		settings.HttpPort = *m.HttpPort
	}
	if m.HttpsPort != nil {
		settings.HttpsPort = *m.HttpsPort
	}
	all := state.WithRouteDefaults(settings)
	if max(all.HttpPort, all.HttpsPort) > 65535 || all.HttpPort == all.HttpsPort {
		return fmt.Errorf("routes need two different ports up to 65535, not %d and %d", all.HttpPort, all.HttpsPort)
	}
	if m.PublicHttpPort != nil {
		settings.PublicHttpPort = *m.PublicHttpPort
	}
	if m.PublicHttpsPort != nil {
		settings.PublicHttpsPort = *m.PublicHttpsPort
	}
	if http, https := state.PublicPorts(settings); max(http, https) > 65535 || http == https {
		return fmt.Errorf("routes need two different public ports up to 65535, not %d and %d", http, https)
	}
	return nil
}

// changedDirectories returns the list of CAs that replaces the known ones.
func (s *Server) changedDirectories(known, requested []*api.AcmeDirectory) ([]*api.AcmeDirectory, error) {
	var all []*api.AcmeDirectory
	for _, request := range requested {
		d, err := s.changedDirectory(known, request)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(all, func(other *api.AcmeDirectory) bool { return other.Url == d.Url }) {
			return nil, fmt.Errorf("the CA %s is given twice", d.Url)
		}
		all = append(all, d)
	}
	return all, nil
}

// parseNetworks returns addresses and networks as CIDRs.
func parseNetworks(texts []string) (all []string, _ error) {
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

// changedDirectory returns a CA with its key sealed. Fields that are empty stay as they are in known.
func (s *Server) changedDirectory(known []*api.AcmeDirectory, d *api.AcmeDirectory) (*api.AcmeDirectory, error) {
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
		out = known[i] // it may be changed, because changedRouteSettings works on a copy
	}
	out.Roots = cmp.Or(d.Roots, out.Roots)
	if d.KeyId != "" {
		out.KeyId = d.KeyId
		out.MacKey, err = s.Key.Seal(state.BindingKey(d.Url), d.MacKey)
	}
	return out, err
}

// changedDNS returns how the cluster updates DNS records, with its key sealed. It returns nil if d has neither a server
// nor a command. An empty key stays as it is in known.
func (s *Server) changedDNS(known, d *api.DnsSettings) (*api.DnsSettings, error) {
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
	server, err := parseDNSServer(d.Server)
	if err != nil {
		return nil, err
	}
	out := &api.DnsSettings{Server: server, KeyName: cmp.Or(d.KeyName, known.GetKeyName())}
	switch {
	case len(d.Key) > 0 && out.KeyName != "": // the request brings a new key
		out.Key, err = s.Key.Seal(state.DNSKey(out.KeyName), d.Key)
		return out, err
	case len(known.GetKey()) == 0 || out.KeyName != known.KeyName: // there is no stored key for this name
		return nil, errors.New("updates of a DNS server need the name of a TSIG key, and its secret")
	}
	out.Key = known.Key
	return out, nil
}

// parseDNSServer returns the address of a DNS server as host:port. The default port is 53.
func parseDNSServer(address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		host, port = strings.Trim(address, "[]"), "53"
	}
	number, err := strconv.ParseUint(port, 10, 16)
	isValidPort := err == nil && number != 0
	isValidHost := host != "" && !strings.ContainsAny(host, "/ ")
	if !isValidPort || !isValidHost {
		return "", fmt.Errorf("a DNS server must be an address, such as ns1.example.com:53, not %q", address)
	}
	return net.JoinHostPort(host, port), nil
}
