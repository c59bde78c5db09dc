package access

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// claim is the requests that a route of a stack takes for one of its host names.
type claim struct {
	stack, name string
	route       *api.RouteSpec
}

// wildcard returns *.example.com for a claim on shop.example.com.
func (c claim) wildcard() string {
	_, domain, _ := strings.Cut(c.name, ".")
	return "*." + domain
}

// takesAllPaths reports whether the claim leaves no path to other routes. That is so for a name that is redirected,
// and for TLS passthrough, with which nodes don't see the paths.
func (c claim) takesAllPaths() bool {
	isRedirect := c.name != c.route.Host
	return isRedirect || !spec.SeesRequests(c.route)
}

func (c claim) path() string {
	if c.takesAllPaths() {
		return "/"
	}
	return c.route.Path
}

// coversPathOf reports whether the claim's path matches all requests that another one's does. The path /api matches
// /api and /api/v1. With RouteSpec.Prefix, it also matches /apis.
func (c claim) coversPathOf(other claim) bool {
	rest, ok := strings.CutPrefix(other.path(), c.path())
	if !ok {
		return false
	}
	if c.path() == "/" || c.route.Prefix {
		return true
	}
	if rest == "" {
		return !other.route.Prefix // as a prefix, the same path matches more
	}
	return strings.HasPrefix(rest, "/")
}

// addsNothingTo reports whether the claim takes no more than an earlier one.
func (c claim) addsNothingTo(old claim) bool {
	if c.name != old.name || c.path() != old.path() {
		return false
	}
	if c.takesAllPaths() && !old.takesAllPaths() {
		return false // the earlier route for "/" left the longer paths to other routes
	}
	return old.coversPathOf(c)
}

func declaredClaims(stack string, services ...*api.ServiceSpec) (all []claim) {
	for _, svc := range services {
		for _, r := range svc.GetRoutes() {
			for _, name := range spec.RouteNames(r) {
				all = append(all, claim{stack, name, r})
			}
		}
	}
	return all
}

// possibleClaims returns the claims of a stack, stopped or not. They include those that it can get without another
// release: from a queued one, by a retry, or by the rollback of a failed one.
func possibleClaims(v state.View, st *api.Stack) (all []claim) {
	if st == nil || st.Removed {
		return nil
	}
	all = declaredClaims(st.Name, v.PossibleSpecs(st.Name)...)
	// PossibleSpecs leaves out the releases that have ended. A retry can reopen the newest, and roll back from there.
	for _, r := range v.Releases(st.Name) {
		if r.Number == st.Release || r.Number == st.StableRelease {
			all = append(all, declaredClaims(st.Name, r.Spec.GetServices()...)...)
		}
	}
	return all
}

// newClaims returns the claims of a stack's next release that the stack doesn't have yet.
func newClaims(v state.View, next *api.StackSpec) []claim {
	all := declaredClaims(next.GetName(), next.GetServices()...)
	if len(all) == 0 {
		return nil
	}
	had := possibleClaims(v, v.Stack(next.Name))
	return slices.DeleteFunc(all, func(c claim) bool { return slices.ContainsFunc(had, c.addsNothingTo) })
}
