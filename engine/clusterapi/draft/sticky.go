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
	declared := sync.OnceValue(func() declarations { return declaredBy(v, stack.Name, stack) })
	fills := func(wildcard, r *api.RouteSpec) bool { return spec.Covers(wildcard.Host, r.Host) && r.Path != "/" }
	for _, s := range stack.Services {
		own := spec.ServiceID(stack.Name, s.Name)
		for _, r := range s.Routes {
			cookie := r.Sticky.GetCookie()
			if cookie == "" {
				continue
			}
			clashes := func(o *api.RouteSpec) bool {
				isHandedOver := o.Host == r.Host && o.Path == r.Path
				return o.Sticky.GetCookie() == cookie && !isHandedOver && (fills(o, r) || fills(r, o))
			}
			for id, other := range declared().services {
				if id != own && slices.ContainsFunc(other.Routes, clashes) {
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
