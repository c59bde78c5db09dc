package ingress

import (
	"slices"

	"orch/agent/dataplane/rules"
	"orch/engine/api"
)

// ruleKey identifies a backend of a rule of a frontend.
type ruleKey struct {
	host, path string
	service    string // so requests that an earlier rule admitted never reach another service
	// Of the rule's forward_auth, for that backend.
	authService string
	authPort    uint32
}

// setRules replaces the rules of a frontend, as routes with rules give them. It returns the backends that no rule leads
// to any more.
func (f *frontend) setRules(rows []*api.Route, create func(*api.Route) *backend) (left []*backend) {
	if slices.Equal(rows, f.ruleRoutes) { // comparing pointers is enough, as package proxy keeps unchanged routes
		return nil
	}
	f.ruleRoutes = rows
	before := f.byRule
	f.byRule = map[ruleKey]*backend{}
	all := &routing{to: make([]*backend, len(rows)), auth: make([]*backend, len(rows))}
	served := make(map[ruleKey]bool, len(rows))
	use := func(k ruleKey, r *api.Route) *backend {
		b := before[k]
		if b == nil {
			b = create(r)
		}
		delete(before, k)
		b.set(r)
		f.byRule[k] = b
		return b
	}
	for i, r := range rows {
		k := ruleKey{host: r.Rule.Host, path: r.Rule.Path, service: r.Service}
		served[ruleKey{host: k.host, path: k.path}] = true
		all.to[i] = use(k, r)
		all.urls = append(all.urls, authURLOf(r))
		all.to[i].timeout.Store(int64(r.Rule.Timeout.AsDuration()))
		if auth := authRoute(r); auth != nil {
			k.authService, k.authPort = auth.Service, r.Rule.ForwardAuth.Port
			all.auth[i] = use(k, auth)
		}
	}
	for k, b := range before {
		if served[ruleKey{host: k.host, path: k.path}] {
			b.handOver()
		} else {
			b.unpublish()
		}
		left = append(left, b)
	}
	if len(rows) == 0 {
		f.routing.Store(nil)
		return left
	}
	all.rules = rules.New(rows)
	f.limiters.Share(all.rules)
	if earlier := f.routing.Load(); earlier != nil {
		all.rules.Remember(earlier.rules)
	}
	f.routing.Store(all)
	return left
}
