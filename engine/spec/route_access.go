package spec

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"orch/engine/api"
)

// The checks of forward_auth, cors and rate_limit. Each returns the parameter that is wrong and why, or "".

// ForwardAuthProblem checks a route's forward_auth, apart from whether its service exists.
func ForwardAuthProblem(a *api.ForwardAuth) (param, problem string) {
	for _, name := range a.CopyHeaders {
		switch {
		case !isToken(name) || strings.Contains(name, "*"):
			return "copy_headers", fmt.Sprintf(`copy_headers: %q is not a header name such as "Remote-User"`, name)
		case slices.Contains(uncopied, strings.Map(foldHeader, name)):
			return "copy_headers", fmt.Sprintf("copy_headers: nodes set %s themselves; remove it", name)
		}
	}
	u, err := url.Parse(a.Url)
	_, invalidPath := url.ParseRequestURI(a.Path)
	switch {
	case a.Timeout.AsDuration() <= 0:
		return "timeout", "timeout must be longer than 0s"
	case a.Url != "" && a.Service != "":
		return "url", "give either a service or a url"
	case a.Url != "" && (err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" ||
		strings.ContainsAny(a.Url, " #") || strings.Contains(a.Url, "${orch:")):
		return "url", `url must look like "https://auth.example.com/verify"; for a service of the cluster, ` +
			"pass the service instead"
	case a.Url != "" && u.User != nil:
		return "url", "url can't contain a user name or password, because it is stored unencrypted"
	case a.Url != "":
	case a.Service == "":
		return "", "give the authentication service, or the url of a server outside the cluster"
	case a.Port == 0:
		return "port", fmt.Sprintf("add the port that %q listens on, as in port = 9091", a.Service)
	case invalidPath != nil || !strings.HasPrefix(a.Path, "/") || strings.ContainsAny(a.Path, " #"):
		return "path", fmt.Sprintf(`path must look like "/verify" or "/verify?group=staff", not %q`, a.Path)
	}
	return "", ""
}

// AuthRoute returns the index of the first route with the longest path that takes the url of a forward_auth, or -1. It
// ignores wildcards and unusual ports, since those often lead to something else.
func AuthRoute(a *api.ForwardAuth, routes []*api.RouteSpec) int {
	u, err := url.Parse(a.GetUrl())
	if err != nil || u.Host == "" || !slices.Contains([]string{"", "80", "443"}, u.Port()) {
		return -1
	}
	host, best := strings.ToLower(u.Hostname()), -1
	for i, r := range routes {
		rest, ok := strings.CutPrefix(u.Path, strings.TrimSuffix(r.Path, "/"))
		takes := r.Host == host && ok && (rest == "" || rest[0] == '/' || r.Prefix)
		if takes && (best < 0 || len(r.Path) > len(routes[best].Path)) {
			best = i
		}
	}
	return best
}

// foldHeader maps a character of a header's name as nodes do when they compare it with copy_headers.
func foldHeader(c rune) rune {
	if unicode.IsLetter(c) || unicode.IsDigit(c) {
		return unicode.ToLower(c)
	}
	return '-'
}

// uncopied are the header fields that frame a request, or in which nodes describe the client.
var uncopied = []string{
	"connection", "content-length", "host", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade",
	"forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "client-cert",
}

// CorsProblem checks a route's cors.
func CorsProblem(c *api.Cors) (param, problem string) {
	if len(c.Origins) == 0 && (len(c.Methods)+len(c.Headers)+len(c.Expose) > 0 || c.Credentials || c.MaxAge != nil) {
		return "origins", "without origins, the tasks set the CORS headers: add origins, or remove the other arguments"
	}
	for _, origin := range c.Origins {
		switch usual := usualOrigin(origin); {
		case origin == "*" && c.Credentials:
			return "origins", `origins: "*" with credentials would let every site act as your users; list the origins`
		case origin == "*":
		case usual == "":
			return "origins", fmt.Sprintf(`origins: %q is not an origin such as "https://app.example.com"`, origin)
		case usual != origin:
			return "origins", fmt.Sprintf("origins: browsers never send %q; write it as %q", origin, usual)
		}
	}
	for _, list := range []struct {
		param string
		names []string
	}{{"methods", c.Methods}, {"headers", c.Headers}, {"expose", c.Expose}} {
		for _, name := range list.names {
			if !isToken(name) {
				return list.param, fmt.Sprintf("%s: %q is not a name; list each one separately", list.param, name)
			}
		}
	}
	for _, method := range c.Methods {
		if upper := strings.ToUpper(method); upper != method {
			return "methods", fmt.Sprintf("methods: write %q as %q", method, upper)
		}
	}
	if c.Credentials && slices.Contains(c.Expose, "*") {
		return "expose", `expose: browsers ignore "*" with credentials; list the headers`
	}
	return "", ""
}

// usualOrigin returns an origin as browsers write it (RFC 6454, section 6.2), or "" if it is none.
func usualOrigin(origin string) string {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme == "" || u.Hostname() == "" {
		return ""
	}
	host, problem := RouteHost(u.Hostname())
	switch {
	case problem == "":
	case strings.Contains(u.Hostname(), "*"):
		return ""
	default: // such as an IP address
		host = strings.ToLower(strings.TrimSuffix(u.Host, ":"+u.Port()))
	}
	if port, _ := strconv.Atoi(u.Port()); port > 0 && port != map[string]int{"http": 80, "https": 443}[u.Scheme] {
		host += ":" + strconv.Itoa(port)
	}
	return u.Scheme + "://" + host
}

// isToken reports whether a text can be a method or the name of a header field (RFC 9110, section 5.6.2).
func isToken(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool {
		return r <= ' ' || r >= 0x7f || strings.ContainsRune(`()<>@,;:\"/[]?={}`, r)
	})
}

// RateLimitProblem checks a route's rate_limit.
func RateLimitProblem(l *api.RateLimit) (param, problem string) {
	const year = 365 * 24 * time.Hour
	switch per := l.Per.AsDuration(); {
	case l.Requests == 0 || l.Burst == 0:
		return "requests", "requests and burst must be at least 1"
	case per < time.Duration(l.Requests)*time.Microsecond:
		return "per", "per is too short: the rate can be at most a million requests per second"
	case per/time.Duration(l.Requests) > year/time.Duration(l.Burst):
		return "per", "at this rate, a client would need more than a year to regain its burst; shorten per"
	}
	return "", ""
}

// StreamPorts returns the TCP ports that a service declares, in order and each once.
func StreamPorts(s *api.ServiceSpec) (all []uint32) {
	for _, p := range s.GetPorts() {
		if p.Protocol != api.ProtocolUDP {
			all = append(all, p.Target)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// AuthServices returns the ids of the services that check the requests to a service of a stack.
func AuthServices(stack string, s *api.ServiceSpec) (all []string) {
	for _, r := range s.GetRoutes() {
		if name := r.ForwardAuth.GetService(); name != "" {
			all = append(all, ServiceID(stack, name))
		}
	}
	return all
}

// routeAccess reports a route's forward_auth, cors and rate_limit if they can't work.
func (v *validator) routeAccess(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	report := func(option, problem string) {
		if !SeesRequests(r) {
			problem = `it can't apply: with tls = "passthrough", only the tasks see the requests`
		}
		if problem != "" {
			v.problem(origin, "service %q: route %q: %s: %s", s.Name, r.Host, option, problem)
		}
	}
	if r.Cors != nil {
		_, problem := CorsProblem(r.Cors)
		report("cors", problem)
	}
	if r.RateLimit != nil {
		_, problem := RateLimitProblem(r.RateLimit)
		report("rate_limit", problem)
	}
	if a := r.ForwardAuth; a != nil {
		_, problem := ForwardAuthProblem(a)
		switch to := Find(v.spec.Services, a.Service); {
		case problem != "", a.Url != "", Elsewhere(a.Service): // only the cluster knows other stacks
		case to == nil:
			problem = fmt.Sprintf("service %q is not in the stack", a.Service)
		case !slices.Contains(StreamPorts(to), a.Port):
			problem = fmt.Sprintf("nodes can only connect to declared ports: give %q ports = [%d]", a.Service, a.Port)
		}
		report("forward_auth", problem)
	}
}
