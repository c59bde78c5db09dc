package draft

import (
	"fmt"
	"slices"
	"sync"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// cookieWarnings returns a warning for each sticky cookie that another service also sets for the same host name.
func cookieWarnings(v state.View, stack *api.StackSpec) (all []string) {
	declared := sync.OnceValue(func() declarations { return declarationsAfter(v, stack.Name, stack) })
	for _, s := range stack.Services {
		own := spec.ServiceID(stack.Name, s.Name)
		for _, r := range s.Routes {
			cookie := r.Sticky.GetCookie()
			if cookie == "" {
				continue
			}
			clashes := func(other *api.RouteSpec) bool {
				return other.Sticky.GetCookie() == cookie && sharesHost(r, other)
			}
			for id, other := range declared().services {
				if id != own && slices.ContainsFunc(other.Routes, clashes) {
					// Of two such services, the one whose id sorts last gives way.
					all = append(all, fmt.Sprintf("Services %s and %s both set the sticky cookie %q for %s. Where "+
						"they share a hostname, %s uses its default name instead; choose another name to avoid that.",
						own, id, cookie, r.Host, max(own, id)))
				}
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// sharesHost reports whether two routes get requests for the same host name at the same time.
func sharesHost(a, b *api.RouteSpec) bool {
	if a.Host == b.Host && a.Path == b.Path {
		return false // one of them takes the route over from the other
	}
	return servesOtherPathsOf(a, b) || servesOtherPathsOf(b, a)
}

// servesOtherPathsOf reports whether partial leaves some paths of its host name to other routes, and route covers that
// name, directly or with a wildcard.
func servesOtherPathsOf(route, partial *api.RouteSpec) bool {
	return partial.Path != "/" && spec.Covers(route.Host, partial.Host)
}
