package endpoints

import (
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

// ruled returns the routes of the HTTP and HTTPS ports: one for each host name and path, with the tasks that get its
// requests. byService has the endpoints that the node reaches.
func (t *table) ruled(byService map[string][]*api.Endpoint, node string, local map[string]Local) (all []*api.Route) {
	if t.routing == nil {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(t.services)) {
		s := t.services[id]
		for _, r := range s.Routes {
			targets := t.targets(byService[id], &api.PortSpec{Target: r.Port}, node, local)
			for _, row := range t.routesOf(s, r, targets) {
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
	add := func(secure bool, rule *api.Rule) {
		row := &api.Route{Port: t.routing.HttpPort, Protocol: api.ProtocolHTTP, Rule: rule, Service: s.Id}
		if secure {
			row.Port, row.Protocol = t.routing.HttpsPort, api.ProtocolHTTPS
		}
		if rule.Redirect == "" || rule.PlainOnly {
			row.Steered, row.NewPercent, row.Targets = s.Steered, s.NewPercent, targets
			row.MirrorPercent, row.MirrorMethods = s.MirrorPercent, s.MirrorMethods
		}
		all = append(all, row)
	}
	host := r.Host
	if strings.HasPrefix(host, "*.") {
		host = "*" // that of the request
	}
	if r.Tls == api.TLSPassthrough {
		add(true, &api.Rule{Host: r.Host, Path: "/", Passthrough: true, Allow: r.Allow, Closed: s.Idle})
		all[0].ProxyProtocol = slices.ContainsFunc(s.Ports, func(p *api.PortSpec) bool {
			return p.Target == r.Port && p.ProxyProtocol
		})
		add(false, &api.Rule{Host: r.Host, Path: "/", Redirect: t.redirect(host, false, true)})
		return all
	}
	rule := &api.Rule{
		Host: r.Host, Path: r.Path, StripPath: r.StripPath, Headers: r.Headers, RequestHeaders: r.RequestHeaders,
		Allow: r.Allow, MaxBody: r.MaxBody, Timeout: r.Timeout, Closed: s.Idle, Prefix: r.Prefix,
		AccessLog: r.AccessLog, Tracing: t.routing.Tracing,
	}
	rule.ErrorPages, rule.Maintenance = errorPages(s, r), t.maintenanceOf(r.Host)
	if r.Auth != "" {
		for _, u := range htpasswd.Parse(s.Secrets[r.Auth]) {
			rule.Users = append(rule.Users, strings.ToValidUTF8(u.Name+":"+u.Hash, "?"))
		}
		if len(rule.Users) == 0 {
			rule.Users = []string{""} // nobody may send requests
		}
	}
	rule.ForwardAuth, rule.Cors, rule.RateLimit = t.forwardAuth(s, r), r.Cors, r.RateLimit
	if r.ClientCa != "" {
		rule.Certified, rule.ClientCas = true, blocks(s.Secrets[r.ClientCa])
	}
	rule.Compress, rule.Sticky, rule.TaskTls = r.Compress, r.Sticky, r.TaskTls
	rule.TaskCas = blocks(s.Secrets[r.TaskTls.GetCa()])
	encrypted := r.Tls != api.TLSOff
	for _, name := range r.RedirectFrom {
		redirect := func(secure bool) *api.Rule {
			to := t.redirect(host, secure, encrypted)
			return &api.Rule{Host: name, Path: "/", Redirect: to, AccessLog: r.AccessLog}
		}
		add(false, redirect(false))
		if encrypted {
			add(true, redirect(true))
		}
	}
	if encrypted {
		secure := proto.CloneOf(rule)
		if r.Hsts != nil {
			secure.Headers = maps.Clone(secure.Headers)
			if secure.Headers == nil {
				secure.Headers = map[string]string{}
			}
			secure.Headers["Strict-Transport-Security"] = fmt.Sprintf("max-age=%d", r.Hsts.Seconds)
		}
		add(true, secure)
		if !r.Plain {
			rule = proto.CloneOf(secure)
			rule.Redirect, rule.PlainOnly = t.redirect(host, false, true), true
		}
	}
	add(false, rule)
	return all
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
		chain, key := blocks(s.Secrets[r.Certificate]), blocks(s.Secrets[r.Key])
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

// blocks returns the contents of a PEM file, except for parameters of curves.
func blocks(text []byte) (all [][]byte) {
	for {
		var b *pem.Block
		if b, text = pem.Decode(text); b == nil {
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
