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
	// These are only set for a rule's second backend, the service of its forward_auth.
	authService string
	authPort    uint32
}

// setRules replaces the rules of a frontend, as routes with rules give them. It returns the backends that no rule leads
// to any more.
func (f *frontend) setRules(routes []*api.Route, create func(*api.Route) *backend) (dropped []*backend) {
	if slices.Equal(routes, f.ruleRoutes) { // comparing pointers is enough, as package proxy keeps unchanged routes
		return nil
	}
	f.ruleRoutes = routes
	backends := ruleBackends{unused: f.byRule, used: map[ruleKey]*backend{}, create: create}
	all := backends.assign(routes)
	f.byRule = backends.used
	dropped = backends.dropUnused(routes)
	if len(routes) == 0 {
		f.routing.Store(nil)
		return dropped
	}
	all.rules = rules.New(routes)
	f.limiters.Share(all.rules)
	if earlier := f.routing.Load(); earlier != nil {
		all.rules.Remember(earlier.rules)
	}
	f.routing.Store(all)
	return dropped
}

// ruleBackends carries backends over from a frontend's earlier rules, with their counts and their held requests.
type ruleBackends struct {
	unused map[ruleKey]*backend // of the earlier rules
	used   map[ruleKey]*backend
	create func(*api.Route) *backend
}

// assign returns where the routes lead. The result lacks the table of rules.
func (s *ruleBackends) assign(routes []*api.Route) *routing {
	n := len(routes)
	all := &routing{backends: make([]*backend, n), auth: make([]*backend, n), urls: make([]*authURL, n)}
	for i, r := range routes {
		key := ruleKey{host: r.Rule.Host, path: r.Rule.Path, service: r.Service}
		all.backends[i] = s.use(key, r)
		all.backends[i].timeout.Store(int64(r.Rule.Timeout.AsDuration()))
		all.urls[i] = authURLOf(r)
		if auth := authRoute(r); auth != nil {
			key.authService, key.authPort = auth.Service, r.Rule.ForwardAuth.Port
			all.auth[i] = s.use(key, auth)
		}
	}
	return all
}

// use returns the earlier backend with a key, or a new one, and gives it a route's targets.
func (s *ruleBackends) use(key ruleKey, r *api.Route) *backend {
	b := s.unused[key]
	if b == nil {
		b = s.create(r)
	}
	delete(s.unused, key)
	b.set(r)
	s.used[key] = b
	return b
}

// dropUnused takes the backends that none of the routes uses out of service, and returns them.
func (s *ruleBackends) dropUnused(routes []*api.Route) (dropped []*backend) {
	type hostPath struct{ host, path string }
	isServed := make(map[hostPath]bool, len(routes))
	for _, r := range routes {
		isServed[hostPath{r.Rule.Host, r.Rule.Path}] = true
	}
	for key, b := range s.unused {
		if isServed[hostPath{key.host, key.path}] {
			b.handOver() // the route has moved to another service, which must not fail the requests on their way
		} else {
			b.unpublish()
		}
		dropped = append(dropped, b)
	}
	return dropped
}
