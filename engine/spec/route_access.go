package spec

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"

	"orch/engine/api"
)

// The checks of forward_auth and rate_limit. Each returns the parameter that is wrong and why, or "".

// ForwardAuthProblem checks a route's forward_auth, apart from whether its service exists.
func ForwardAuthProblem(a *api.ForwardAuth) (param, problem string) {
	for _, name := range a.CopyHeaders {
		switch {
		case !isToken(name) || strings.Contains(name, "*"):
			return "copy_headers", fmt.Sprintf(`copy_headers: %q is not a header name such as "Remote-User"`, name)
		case slices.Contains(reservedHeaders, strings.Map(foldHeader, name)):
			return "copy_headers", fmt.Sprintf("copy_headers: nodes set %s themselves; remove it", name)
		}
	}
	switch {
	case a.Timeout.AsDuration() <= 0:
		return "timeout", "timeout must be longer than 0s"
	case a.Url != "" && a.Service != "":
		return "url", "give either a service or a url"
	case a.Url != "":
		return authURLProblem(a.Url)
	case a.Service == "":
		return "", "give the authentication service, or the url of a server outside the cluster"
	case a.Port == 0:
		return "port", fmt.Sprintf("add the port that %q listens on, as in port = 9091", a.Service)
	case !isRequestPath(a.Path):
		return "path", fmt.Sprintf(`path must look like "/verify" or "/verify?group=staff", not %q`, a.Path)
	}
	return "", ""
}

func authURLProblem(text string) (param, problem string) {
	u, err := url.Parse(text)
	isWebURL := err == nil && slices.Contains([]string{"http", "https"}, u.Scheme) && u.Hostname() != ""
	hasPlaceholder := strings.Contains(text, "${orch:")
	if !isWebURL || hasPlaceholder || strings.ContainsAny(text, " #") {
		return "url", `url must look like "https://auth.example.com/verify"; for a service of the cluster, ` +
			"pass the service instead"
	}
	if u.User != nil {
		return "url", "url can't contain a user name or password, because it is stored unencrypted"
	}
	return "", ""
}

// isRequestPath reports whether a text is an absolute path with an optional query.
func isRequestPath(text string) bool {
	_, err := url.ParseRequestURI(text)
	return err == nil && strings.HasPrefix(text, "/") && !strings.ContainsAny(text, " #")
}

// AuthRoute returns the index of the first route with the longest path that takes the url of a forward_auth, or -1. It
// ignores wildcards and unusual ports, since those often lead to something else.
func AuthRoute(a *api.ForwardAuth, routes []*api.RouteSpec) int {
	u, err := url.Parse(a.GetUrl())
	if err != nil || u.Host == "" || !slices.Contains([]string{"", "80", "443"}, u.Port()) {
		return -1
	}
	host := strings.ToLower(u.Hostname())
	best := -1
	for i, r := range routes {
		if r.Host != host || !matchesPath(r, u.Path) {
			continue
		}
		if best < 0 || len(r.Path) > len(routes[best].Path) {
			best = i
		}
	}
	return best
}

// matchesPath reports whether a route takes the requests for a path. The route "/api" takes "/api" and "/api/v1", but
// "/apis" only if it is a prefix route.
func matchesPath(r *api.RouteSpec, path string) bool {
	rest, ok := strings.CutPrefix(path, strings.TrimSuffix(r.Path, "/"))
	if !ok {
		return false
	}
	return rest == "" || rest[0] == '/' || r.Prefix
}

// foldHeader maps a character of a header's name as nodes do when they compare it with copy_headers.
func foldHeader(c rune) rune {
	if unicode.IsLetter(c) || unicode.IsDigit(c) {
		return unicode.ToLower(c)
	}
	return '-'
}

// reservedHeaders are the header fields that frame a request, or in which nodes describe the client.
var reservedHeaders = []string{
	"connection", "content-length", "host", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade",
	"forwarded", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "client-cert",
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

// checkRouteAccess reports a route's forward_auth, cors and rate_limit if they can't work.
func (v *validator) checkRouteAccess(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	// report is called for each option that is set. With passthrough, even a valid one is a problem.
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
		if problem == "" && a.Service != "" {
			problem = v.authServiceProblem(a)
		}
		report("forward_auth", problem)
	}
}

// authServiceProblem returns why nodes can't connect to the service of a forward_auth, or "".
func (v *validator) authServiceProblem(a *api.ForwardAuth) string {
	if IsInOtherStack(a.Service) {
		return "" // only the cluster knows other stacks
	}
	svc := Find(v.spec.Services, a.Service)
	if svc == nil {
		return fmt.Sprintf("service %q is not in the stack", a.Service)
	}
	if !slices.Contains(StreamPorts(svc), a.Port) {
		return fmt.Sprintf("nodes can only connect to declared ports: give %q ports = [%d]", a.Service, a.Port)
	}
	return ""
}
