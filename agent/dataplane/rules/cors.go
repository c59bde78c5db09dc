package rules

import (
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
)

// The CORS protocol is that of the Fetch standard: https://fetch.spec.whatwg.org/#http-cors-protocol.

// IsPreflight reports from the names of its header fields whether an OPTIONS request without a body is a browser's
// preflight request. Those skip authentication, so nothing counts as one that a task may take for something else.
func IsPreflight(names iter.Seq[string]) bool {
	var hasOrigin, hasMethod bool
	for name := range names {
		if isAmong(name, notInPreflights) {
			return false
		}
		hasOrigin = hasOrigin || strings.EqualFold(name, "origin")
		hasMethod = hasMethod || strings.EqualFold(name, "access-control-request-method")
	}
	return hasOrigin && hasMethod
}

// notInPreflights are fields that browsers never send there: a user name that nobody has checked, or another method.
var notInPreflights = []string{"authorization", "x-http-method-override", "x-http-method", "x-method-override"}

// Exempts reports whether a request needs neither a password nor the consent of an authentication service.
func (r *Rule) Exempts(q *Request) bool { return q.Preflight && r.Cors != nil }

// setsCors reports whether the node speaks the CORS protocol instead of the tasks.
func (r *Rule) setsCors() bool { return len(r.Cors.GetOrigins()) > 0 }

// Preflighted is the answer to a preflight request that the node handles. It still needs the result of CorsFields,
// without which the browser doesn't send the actual request.
var Preflighted = &Answer{Status: http.StatusNoContent}

// ReplacesCors reports whether a field of a response is removed, because CorsFields decides about it.
func (r *Rule) ReplacesCors(name string) bool {
	const prefix = "access-control-"
	return r.setsCors() && len(name) > len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
}

// CorsFields returns the fields to add to any response to a request with this header.
func (r *Rule) CorsFields(h http.Header, preflight bool) (lines []string) {
	if !r.setsCors() {
		return nil
	}
	c, origin := r.Cors, h.Get("Origin")
	add := func(name string, values ...string) {
		if value := strings.Join(values, ", "); value != "" {
			lines = append(lines, name+": "+value)
		}
	}
	// Caches need Vary also in the responses to requests without an origin, or with one that isn't allowed.
	everybody := slices.Contains(c.Origins, "*")
	switch {
	case preflight:
		add("Vary", "Origin", "Access-Control-Request-Method", "Access-Control-Request-Headers")
	case !everybody:
		add("Vary", "Origin")
	}
	switch {
	case everybody:
		add("Access-Control-Allow-Origin", "*")
	case slices.ContainsFunc(c.Origins, func(pattern string) bool { return matchesOrigin(pattern, origin) }):
		add("Access-Control-Allow-Origin", origin)
		if c.Credentials {
			add("Access-Control-Allow-Credentials", "true")
		}
	default:
		return lines
	}
	if !preflight {
		add("Access-Control-Expose-Headers", c.Expose...)
		return lines
	}
	// Browsers take "*" literally if there are credentials, and it never covers Authorization.
	allowed := func(names []string, asked string) []string {
		if slices.Contains(names, "*") {
			return h[asked]
		}
		return names
	}
	add("Access-Control-Allow-Methods", allowed(c.Methods, "Access-Control-Request-Method")...)
	add("Access-Control-Allow-Headers", allowed(c.Headers, "Access-Control-Request-Headers")...)
	if c.MaxAge != nil {
		add("Access-Control-Max-Age", strconv.FormatInt(c.MaxAge.Seconds, 10))
	}
	return lines
}

// matchesOrigin reports whether a pattern allows an origin. A "*" in it stands for one label.
func matchesOrigin(pattern, origin string) bool {
	before, after, wildcard := strings.Cut(pattern, "*")
	if !wildcard {
		return pattern == origin
	}
	rest, starts := strings.CutPrefix(origin, before)
	label, ends := strings.CutSuffix(rest, after)
	return starts && ends && isLabel(label)
}

// isLabel reports whether a text is a single label of a host name, in lower case.
func isLabel(text string) bool {
	return text != "" && strings.Trim(text, "abcdefghijklmnopqrstuvwxyz0123456789-_") == ""
}
