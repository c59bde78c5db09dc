// Legacy: proxy processes from before 0.1.0, which don't know the options of routes.

package proxy

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// After an upgrade, a proxy process of the earlier version serves its connections until they end, and gets every
// change. It ignores the fields that it doesn't know, which must not open a route.

// optionsHeader is set in the response to Hello by a process that knows the options in engine/api/route.proto.
const optionsHeader = "Orch-Route-Options"

// withoutOptions returns what a process gets that doesn't know those options. Where it would skip a guard, it refuses
// all requests instead. all may be nil.
func withoutOptions(all *api.Published) *api.Published {
	if all == nil {
		return nil
	}
	all = proto.CloneOf(all)
	hasPrefix := map[string]bool{} // it would give some requests of such a rule to the host's other rules
	for _, r := range all.Routes {
		if r.Rule.GetPrefix() {
			hasPrefix[r.Rule.Host] = true
		}
	}
	for _, r := range all.Routes {
		rule := r.Rule
		if rule == nil {
			continue
		}
		rule.Redirect = strings.NewReplacer("[", "", "]", "").Replace(rule.Redirect) // see rules.InnerPort
		hasUnknownGuard := rule.ForwardAuth != nil || rule.RateLimit != nil || rule.Maintenance != nil
		if hasUnknownGuard || rule.TaskTls != nil || hasPrefix[rule.Host] {
			rule.Closed, r.Targets = true, nil
		}
	}
	return all
}
