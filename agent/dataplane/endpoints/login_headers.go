package endpoints

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"unicode"

	"orch/engine/api"
)

// credentialHeaders prove themselves to a task, so clients may send their own. An API often has an open route for
// tokens beside the one that sets Authorization after a login.
var credentialHeaders = []string{"Authorization", "Cookie"}

// requestHeaders returns the headers that a route sets in requests; an empty value removes one. Tasks can't tell which
// route a request took, so every route removes the headers that another one of the service sets after a login.
func requestHeaders(s *api.EndpointService, r *api.RouteSpec) map[string]string {
	set := map[string]string{}
	maps.Copy(set, r.RequestHeaders)
	for _, other := range s.Routes {
		for _, copied := range other.ForwardAuth.GetCopyHeaders() {
			name := plainHeader(copied)
			if !slices.Contains(credentialHeaders, name) && !setsHeader(r, name) {
				set[name] = ""
			}
		}
	}
	return set
}

// setsHeader reports whether a route replaces the client's value of a header, whose name is from plainHeader.
func setsHeader(r *api.RouteSpec, name string) bool {
	for set := range r.RequestHeaders {
		if strings.EqualFold(set, name) {
			return true
		}
	}
	isIt := func(copied string) bool { return plainHeader(copied) == name }
	return slices.ContainsFunc(r.ForwardAuth.GetCopyHeaders(), isIt)
}

// plainHeader spells a name like "Remote-User". A rule that removes that also removes Remote_User, but not the reverse.
func plainHeader(name string) string {
	return http.CanonicalHeaderKey(strings.Map(func(c rune) rune {
		if unicode.IsLetter(c) || unicode.IsDigit(c) {
			return c
		}
		return '-'
	}, name))
}
