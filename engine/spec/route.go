package spec

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"golang.org/x/net/idna"

	"orch/engine/api"
)

// RouteHost returns the host name of a route in lower case and ASCII. If the name can't be one, problem says why.
func RouteHost(name string) (ascii, problem string) {
	rest, wildcard := strings.CutPrefix(name, "*.")
	_, err := netip.ParseAddr(strings.Trim(rest, "[]"))
	isAddress := err == nil
	switch {
	case strings.Contains(name, "://") || strings.Contains(name, "/"):
		return "", "give the host name alone, without https:// and a path"
	case isAddress:
		return "", "a route needs a host name, not an address"
	case strings.Contains(rest, ":"):
		return "", "give the host name alone, without a port"
	case strings.Contains(rest, ".."):
		return "", "it is not a valid host name"
	case strings.Contains(rest, "*"):
		return "", `"*" can only stand for the whole first label, as in "*.example.com"`
	}
	ascii, err = idna.Lookup.ToASCII(strings.TrimSuffix(rest, "."))
	if err != nil || ascii == "" {
		return "", "it is not a valid host name"
	}
	switch {
	case !wildcard:
		return ascii, ""
	case !strings.Contains(ascii, "."):
		return "", "a wildcard needs at least two labels after it, as in *.example.com"
	}
	return "*." + ascii, ""
}

// Covers reports whether a route's host name takes the requests for a name.
func Covers(host, name string) bool {
	domain, wildcard := strings.CutPrefix(host, "*.")
	if !wildcard {
		return host == name
	}
	_, rest, ok := strings.Cut(name, ".")
	return ok && rest == domain
}

// RouteNames returns the host names of a route: its own, and those that it redirects.
func RouteNames(r *api.RouteSpec) []string { return append([]string{r.Host}, r.RedirectFrom...) }

// RouteURL returns the address of a route for people, such as "https://shop.example.com/cart". http and https are the
// ports that clients use.
func RouteURL(r *api.RouteSpec, http, https uint32) string {
	scheme, port := "https", https
	if r.Tls == api.TLSOff {
		scheme, port = "http", http
	}
	host := r.Host
	if int(port) != defaultPorts[scheme] {
		host = fmt.Sprintf("%s:%d", host, port)
	}
	return scheme + "://" + host + strings.TrimSuffix(r.Path, "/")
}

// defaultPorts has the ports that URLs leave out, by scheme.
var defaultPorts = map[string]int{"http": 80, "https": 443}

// RoutePath returns the path of a route as playbooks write it.
func RoutePath(r *api.RouteSpec) string {
	if r.Prefix {
		return r.Path + "*"
	}
	return r.Path
}

// SeesRequests reports whether nodes see the requests of a route, not only its encrypted connections.
func SeesRequests(r *api.RouteSpec) bool { return r.Tls != api.TLSPassthrough }

// RouteClash returns the host name and path that two routes both take, or "". Nested paths such as /api and /api/v1
// don't clash, because the longer one gets its requests.
func RouteClash(a, b *api.RouteSpec) string {
	for _, name := range RouteNames(a) {
		if !slices.Contains(RouteNames(b), name) {
			continue
		}
		if a.Path == b.Path || takesAllPaths(a, name) || takesAllPaths(b, name) {
			return name + strings.TrimSuffix(a.Path, "/")
		}
	}
	return ""
}

// takesAllPaths reports whether a route takes every request for one of its host names, whatever its own path. Redirects
// do, and so do tasks that terminate TLS.
func takesAllPaths(r *api.RouteSpec, name string) bool {
	isRedirect := name != r.Host
	return isRedirect || !SeesRequests(r)
}

// checkRoutes reports routes that can't work, and those that take the same requests.
func (v *validator) checkRoutes() {
	type owned struct {
		route   *api.RouteSpec
		service string
	}
	byName := map[string][]owned{}
	for _, s := range v.spec.Services {
		for _, r := range s.Routes {
			origin := cmp.Or(r.Origin, s.Origin)
			v.checkRoute(s, r, origin)
			v.checkTakeOver(s, r, origin)
			v.checkRouteAccess(s, r, origin)
			v.checkRouteTransfer(s, r, origin)
			for _, name := range RouteNames(r) {
				for _, o := range byName[name] {
					if clash := RouteClash(r, o.route); clash != "" {
						v.problem(origin, "service %q has a route for %s, which service %q already serves",
							s.Name, clash, o.service)
						break
					}
				}
				byName[name] = append(byName[name], owned{r, s.Name})
			}
		}
	}
}

func (v *validator) checkRoute(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	for _, name := range RouteNames(r) {
		if ascii, problem := RouteHost(name); problem != "" || ascii != name {
			v.problem(origin, "service %q: route %q: %s", s.Name, name,
				cmp.Or(problem, fmt.Sprintf("write it as %q", ascii)))
		}
	}
	v.oneOf(origin, "route", r.Host, "tls", r.Tls, api.TLSAcme, api.TLSInternal, api.TLSSecret,
		api.TLSPassthrough, api.TLSOff)
	if !slices.Contains(StreamPorts(s), r.Port) {
		v.problem(origin, "service %q: route %q targets port %d, which is not among its ports", s.Name, r.Host, r.Port)
	}
	v.checkErrorPages(s, r, origin)
	if problem := AssetsProblem(r); problem != "" {
		v.problem(origin, "service %q: route %q: %s", s.Name, r.Host, problem)
	}
	for _, pattern := range r.ShareWith {
		if !IsStackPattern(pattern) {
			v.problem(origin, `service %q: route %q: share_with takes names of stacks or patterns such as "shop-*", `+
				"not %q", s.Name, r.Host, pattern)
		}
	}
	for _, name := range RouteSecrets(r) {
		if Find(v.spec.Secrets, name) == nil {
			v.problem(origin, "service %q: secret %q of route %q is not in the stack", s.Name, name, r.Host)
		}
	}
}

// RouteSecrets returns the names of the secrets that a route refers to.
func RouteSecrets(r *api.RouteSpec) []string {
	names := []string{r.Certificate, r.Key, r.Auth, r.ClientCa, r.TaskTls.GetCa()}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
