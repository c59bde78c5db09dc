package endpoints

import (
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/internal/htpasswd"
)

// httpRoutes returns the routes of the HTTP and HTTPS ports: one for each host name and path, with the tasks that get
// its requests. byService has the endpoints that the node reaches.
func (t *table) httpRoutes(
	byService map[string][]*api.Endpoint, node string, local map[string]Local,
) (all []*api.Route) {
	if t.routing == nil {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		s := t.services[id]
		for _, r := range s.Routes {
			targets := t.targets(byService[id], &api.PortSpec{Target: r.Port}, node, local)
			draining := t.drainingTargets(byService[id], &api.PortSpec{Target: r.Port}, node, local)
			for _, row := range t.routesOf(s, r, targets) {
				if row.Targets != nil {
					row.DrainingTargets = draining
				}
				row.AuthTargets = t.authTargets(row.Rule, byService, node, local)
				row.Autoscaled = autoscaled(s)
				row.AuthAutoscaled = autoscaled(t.services[row.Rule.ForwardAuth.GetService()])
				all = append(all, row)
			}
		}
	}
	separateCookies(all)
	return all
}

// routesOf returns the routes for a RouteSpec of a service.
func (t *table) routesOf(s *api.EndpointService, r *api.RouteSpec, targets []*api.Target) (all []*api.Route) {
	add := func(on scheme, rule *api.Rule) *api.Route {
		route := t.routeFor(s, on, rule, targets)
		all = append(all, route)
		return route
	}
	host := r.Host
	if strings.HasPrefix(host, "*.") {
		host = "*" // a redirect keeps the request's host name
	}
	if r.Tls == api.TLSPassthrough {
		route := add(schemeHTTPS, &api.Rule{Host: r.Host, Path: "/", Passthrough: true, Allow: r.Allow, Closed: s.Idle})
		route.ProxyProtocol = slices.ContainsFunc(s.Ports, func(p *api.PortSpec) bool {
			return p.Target == r.Port && p.ProxyProtocol
		})
		add(schemeHTTP, &api.Rule{Host: r.Host, Path: "/", Redirect: t.redirect(host, schemeHTTP, schemeHTTPS)})
		return all
	}
	served := []scheme{schemeHTTP}
	canonical := schemeHTTP
	if r.Tls != api.TLSOff {
		served = append(served, schemeHTTPS)
		canonical = schemeHTTPS
	}
	// A redirect to HTTPS would take a working site down until the CA has issued.
	staysPlain := r.HadNoTls && !t.hasCertificate(r.Host)
	if staysPlain {
		canonical = schemeHTTP
	}
	for _, name := range r.RedirectFrom {
		for _, on := range served {
			add(on, &api.Rule{Host: name, Path: "/", Redirect: t.redirect(host, on, canonical), AccessLog: r.AccessLog})
		}
	}
	rule := t.ruleOf(s, r)
	if r.Tls == api.TLSOff {
		add(schemeHTTP, rule)
		return all
	}
	secure := withHSTS(rule, r)
	add(schemeHTTPS, secure)
	if r.Plain || staysPlain {
		add(schemeHTTP, rule)
		return all
	}
	// The redirect has all settings of the HTTPS rule, because it serves the requests whose TLS a trusted proxy has
	// terminated. Redirecting those would be an endless loop.
	redirect := proto.CloneOf(secure)
	redirect.Redirect = t.redirect(host, schemeHTTP, schemeHTTPS)
	redirect.PlainOnly = true
	add(schemeHTTP, redirect)
	return all
}

// hasCertificate reports whether the engine has sent a certificate for a host name. As in the proxy, a wildcard only
// counts for a name without an entry of its own.
func (t *table) hasCertificate(host string) bool {
	_, parent, _ := strings.Cut(host, ".")
	return len(cmp.Or(t.certificates[host], t.certificates["*."+parent]).GetChain()) > 0
}

// routeFor returns the route for a rule on the HTTP or HTTPS port. A rule that always redirects gets no targets.
func (t *table) routeFor(s *api.EndpointService, on scheme, rule *api.Rule, targets []*api.Target) *api.Route {
	route := &api.Route{Port: t.routing.HttpPort, Protocol: api.ProtocolHTTP, Rule: rule, Service: s.Id}
	if on == schemeHTTPS {
		route.Port = t.routing.HttpsPort
		route.Protocol = api.ProtocolHTTPS
	}
	if rule.Redirect == "" || rule.PlainOnly {
		route.Targets = targets
		route.Steered = s.Steered
		route.NewPercent = s.NewPercent
		route.MirrorPercent = s.MirrorPercent
		route.MirrorMethods = s.MirrorMethods
	}
	return route
}

// ruleOf returns the settings of a route, with the contents of the secrets and configs that they name.
func (t *table) ruleOf(s *api.EndpointService, r *api.RouteSpec) *api.Rule {
	rule := &api.Rule{
		Host: r.Host, Path: r.Path, StripPath: r.StripPath, Headers: r.Headers, RequestHeaders: requestHeaders(s, r),
		Allow: r.Allow, MaxBody: r.MaxBody, Timeout: r.Timeout, Closed: s.Idle, Prefix: r.Prefix,
		AccessLog: r.AccessLog, Tracing: t.routing.Tracing,
	}
	rule.ErrorPages = errorPages(s, r)
	rule.Maintenance = t.maintenanceOf(r.Host)
	if r.Auth != "" {
		for _, u := range htpasswd.Parse(s.Secrets[r.Auth]) {
			rule.Users = append(rule.Users, strings.ToValidUTF8(u.Name+":"+u.Hash, "?"))
		}
		if len(rule.Users) == 0 {
			rule.Users = []string{""} // matches nobody, whereas a rule without users would admit everybody
		}
	}
	rule.ForwardAuth = t.forwardAuth(s, r)
	rule.Cors = r.Cors
	rule.RateLimit = r.RateLimit
	if r.ClientCa != "" {
		rule.Certified = true
		rule.ClientCas = pemBlocks(s.Secrets[r.ClientCa])
	}
	rule.Compress = r.Compress
	rule.Sticky = r.Sticky
	rule.Assets = r.Assets
	rule.TaskTls = r.TaskTls
	rule.TaskCas = pemBlocks(s.Secrets[r.TaskTls.GetCa()])
	return rule
}

// withHSTS returns a copy of a rule for the HTTPS port, with the header for HSTS if the route asks for it.
func withHSTS(rule *api.Rule, r *api.RouteSpec) *api.Rule {
	secure := proto.CloneOf(rule)
	if r.Hsts != nil {
		if secure.Headers == nil {
			secure.Headers = map[string]string{}
		}
		secure.Headers["Strict-Transport-Security"] = fmt.Sprintf("max-age=%d", r.Hsts.Seconds)
	}
	return secure
}

// suffix returns ":port", or "" if that is the scheme's own.
func suffix(port, usual uint32) string {
	if port == usual {
		return ""
	}
	return ":" + itoa(port)
}

// fromSecrets returns the certificates that the routes of a service have in secrets.
func fromSecrets(s *api.EndpointService) (all []*api.NameCertificate) {
	for _, r := range s.Routes {
		if r.Tls != api.TLSSecret {
			continue
		}
		chain, key := pemBlocks(s.Secrets[r.Certificate]), pemBlocks(s.Secrets[r.Key])
		for _, name := range append([]string{r.Host}, r.RedirectFrom...) {
			c := &api.NameCertificate{Name: name, Chain: chain}
			if len(key) > 0 {
				c.Key = pkcs8(key[len(key)-1])
			}
			all = append(all, c)
		}
	}
	return all
}

// pemBlocks returns the contents of a PEM file, except for parameters of curves.
func pemBlocks(text []byte) (all [][]byte) {
	for {
		var b *pem.Block
		b, text = pem.Decode(text)
		if b == nil {
			return all
		}
		if b.Type != "EC PARAMETERS" {
			all = append(all, b.Bytes)
		}
	}
}

// pkcs8 returns a private key of any common format in PKCS #8, or as it is if that is unknown.
func pkcs8(der []byte) []byte {
	var key any
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		key = k
	} else if k, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		key = k
	} else {
		return der
	}
	out, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return der
	}
	return out
}
