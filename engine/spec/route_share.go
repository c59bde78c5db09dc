package spec

import (
	"path"
	"slices"
	"strings"

	"orch/engine/api"
)

// IsStackPattern reports whether s is the name of a stack, or a pattern that such names can match.
func IsStackPattern(s string) bool {
	if _, err := path.Match(s, ""); err != nil {
		return false // it is malformed
	}
	if IsName(s) {
		return true
	}
	hasWildcard := strings.ContainsAny(s, "*?[")
	return hasWildcard && !strings.ContainsAny(s, "/, ")
}

// SharesWith reports whether a route lets another stack have routes for its host names.
func SharesWith(r *api.RouteSpec, stack string) bool {
	return slices.ContainsFunc(r.ShareWith, func(pattern string) bool {
		ok, err := path.Match(pattern, stack)
		return ok && err == nil
	})
}
