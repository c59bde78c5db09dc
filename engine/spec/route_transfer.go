package spec

import (
	"fmt"
	"net/netip"
	"strings"

	"orch/engine/api"
)

// CompressedTypeProblem returns why a route can't compress this content type, or "".
func CompressedTypeProblem(t string) string {
	kind, sub, _ := strings.Cut(strings.ToLower(t), "/")
	isLiteral := func(s string) bool { return isToken(s) && !strings.Contains(s, "*") }
	isValid := isLiteral(kind) && (sub == "*" || isLiteral(sub))
	switch {
	case !isValid:
		return fmt.Sprintf(`%q is not a content type such as "application/json" or "text/*"`, t)
	case kind == "text" && sub == "event-stream", kind == "application" && strings.HasPrefix(sub, "grpc"):
		return fmt.Sprintf("%q is a stream, and streams are never compressed", t)
	}
	return ""
}

// CookieNameProblem returns why a cookie can't have this name (RFC 6265, section 4.1.1), or "".
func CookieNameProblem(name string) string {
	if !isToken(name) {
		return fmt.Sprintf(`%q is not a valid cookie name; use letters, digits, "-" and "_"`, name)
	}
	return ""
}

// ServerNameProblem returns why a task's certificate can't be verified for this name, or "".
func ServerNameProblem(name string) string {
	if _, err := netip.ParseAddr(name); err == nil {
		return ""
	}
	if name == "" || strings.ContainsFunc(name, func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.", r)
	}) {
		return fmt.Sprintf(`%q is not a hostname such as "web.internal"`, name)
	}
	return ""
}

// OptionProblem is what is wrong with an option of a route.
type OptionProblem struct{ Option, Text string }

// TransferProblems returns where a route's compress, sticky and task_tls contradict its other settings.
func TransferProblems(r *api.RouteSpec) (all []OptionProblem) {
	add := func(option, text string) { all = append(all, OptionProblem{option, option + text}) }
	if r.Tls == api.TLSPassthrough {
		const why = ` can't apply: with tls = "passthrough", only the tasks see the requests`
		if r.Compress != nil {
			add("compress", why)
		}
		if r.Sticky != nil {
			add("sticky", why)
		}
		if r.TaskTls != nil {
			add("task_tls", why)
		}
		return all
	}
	verifiesRouteHost := r.TaskTls != nil && r.TaskTls.ServerName == "" && !r.TaskTls.Insecure
	if verifiesRouteHost && strings.HasPrefix(r.Host, "*.") {
		add("task_tls", ": a wildcard route needs the name in the tasks' certificates: task_tls(server_name = ...)")
	}
	if r.Sticky != nil && (hasField(r.RequestHeaders, "Cookie") || hasField(r.Headers, "Set-Cookie")) {
		add("sticky", " needs its cookie: don't replace Cookie in request_headers, or Set-Cookie in headers")
	}
	return all
}

func hasField(fields map[string]string, name string) bool {
	for n := range fields {
		if strings.EqualFold(n, name) {
			return true
		}
	}
	return false
}

// checkRouteTransfer reports what is wrong with a route's compress, sticky and task_tls.
func (v *validator) checkRouteTransfer(s *api.ServiceSpec, r *api.RouteSpec, origin string) {
	report := func(problem string) {
		if problem != "" {
			v.problem(origin, "service %q: route %q: %s", s.Name, r.Host, problem)
		}
	}
	for _, p := range TransferProblems(r) {
		report(p.Text)
	}
	for _, e := range r.Compress.GetEncodings() {
		v.oneOf(origin, "route", r.Host, "encoding", e, api.EncodingZstd, api.EncodingGzip)
	}
	for _, t := range r.Compress.GetTypes() {
		report(CompressedTypeProblem(t))
	}
	if name := r.TaskTls.GetServerName(); name != "" {
		report(ServerNameProblem(name))
	}
	if r.Sticky != nil {
		v.checkSticky(s, r, origin, report)
	}
}

func (v *validator) checkSticky(s *api.ServiceSpec, r *api.RouteSpec, origin string, report func(problem string)) {
	v.oneOf(origin, "route", r.Host, "same_site", r.Sticky.SameSite,
		api.SameSiteLax, api.SameSiteStrict, api.SameSiteNone)
	if r.Sticky.Cookie == "" {
		return
	}
	report(CookieNameProblem(r.Sticky.Cookie))
	for _, other := range v.spec.Services {
		if other == s {
			return // only the services before s are compared, so that each pair is reported once
		}
		for _, o := range other.Routes {
			if o.Host == r.Host && o.Sticky.GetCookie() == r.Sticky.Cookie {
				report(fmt.Sprintf("service %q also sets the cookie %q for this hostname: choose another name",
					other.Name, r.Sticky.Cookie))
			}
		}
	}
}
