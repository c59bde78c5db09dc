package traefik

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Traefik gives a request to the matching router with the highest priority; orch gives it to the route with the longest
// path. So a route may get requests that Traefik gave to another router, and then it must be at least as strict.

// site has the candidates that may match one hostname, and the routes that were chosen for it.
type site struct {
	rivals []*candidate
	routes map[string]*candidate // by path
}

// choose returns the candidates that become routes, in their order. It reports the others.
func (im *Project) choose(all []*candidate) []*candidate {
	sites := im.groupByHost(all)
	ordered := slices.Clone(all)
	slices.SortStableFunc(ordered, compareCandidates)
	for _, c := range ordered {
		if c.refusal == "" {
			sites[c.host].consider(c)
		}
	}
	var chosen []*candidate
	for _, c := range all {
		if c.refusal == "" {
			chosen = append(chosen, c)
		} else if !c.isRedundant(sites[c.host]) {
			im.Todo(c.at, fmt.Sprintf("the router %s gets no route%s, as %s", c.router.name, c.place(), c.refusal))
		}
	}
	return chosen
}

// groupByHost returns a site for each hostname that a rule names. It includes refused candidates, because no other
// route may get the requests that they protect.
func (im *Project) groupByHost(all []*candidate) map[string]*site {
	sites := map[string]*site{}
	for _, c := range all {
		if c.host == "" {
			continue
		}
		if sites[c.host] == nil {
			sites[c.host] = &site{routes: map[string]*candidate{}}
		}
		sites[c.host].rivals = append(sites[c.host].rivals, c)
	}
	// A rule with HostRegexp, or with no hostname at all, competes on every site that it may match.
	for _, c := range all {
		if c.host != "" {
			continue
		}
		mayMatch := hostFilter(im.current(c.rule.pattern))
		for host, s := range sites {
			if mayMatch(host) {
				s.rivals = append(s.rivals, c)
			}
		}
	}
	return sites
}

// compareCandidates gives the order in which candidates are considered. Longer paths come first, as their routes take
// requests from the shorter ones. Among those for one path, the first that is acceptable gets the route.
func compareCandidates(a, b *candidate) int {
	return cmp.Or(
		len(b.path)-len(a.path),
		a.rank()-b.rank(),
		cmp.Compare(b.priority, a.priority),
		cmp.Compare(a.movedTo, b.movedTo), // one that keeps its port comes first
	)
}

// rank orders the candidates for one path: HTTPS comes before HTTP, and all clients before some.
func (c *candidate) rank() (rank int) {
	if !c.isTLS {
		rank += 2
	}
	if c.ruleClients != nil {
		rank++
	}
	return rank
}

func (c *candidate) place() string {
	if c.host == "" {
		return ""
	}
	return " for " + c.host + c.path
}

// isRedundant reports whether a refused candidate needs no TODO, as a route or another TODO stands for it. s is nil if
// its rule has no hostname.
func (c *candidate) isRedundant(s *site) bool {
	// Routes with TLS redirect to HTTPS by themselves.
	if s == nil {
		return c.redirects
	}
	if c.redirects && slices.ContainsFunc(s.rivals, func(d *candidate) bool { return d.isTLS && d.host != "" }) {
		return true
	}

	// Its router is also on a public entry point, and that candidate gets the route or the TODO.
	isPublicSibling := func(d *candidate) bool { return d.router == c.router && d.entry.hidden == "" }
	if c.entry.hidden != "" && slices.ContainsFunc(s.rivals, isPublicSibling) {
		return true
	}

	route := s.routes[c.path]
	if route == nil {
		return false
	}
	// Its own router has the route, as through another entry point, and it adds no condition to the host and path.
	if route.router == c.router && c.rule.other == "" && c.ruleClients == nil {
		return true
	}
	// Another router has the route and does the same, as when there is one for HTTP and one for HTTPS.
	return route.hasSameBackend(c) && c.isRepeated && c.isEquallyStrict(route)
}

// consider makes a candidate a route, or refuses it. The routes for all longer paths must have been chosen.
func (s *site) consider(c *candidate) {
	if route := s.routes[c.path]; route != nil {
		c.isRepeated = true
		c.refuse("the router %s has the route for that path; merge the two", route.router.name)
		return
	}
	priority := c.priority
	if c.rule.isExact {
		// Its route also gets the paths below, so another router has to serve those in the same way. The route then
		// stands for both, and has to respect every rival that outranks either.
		i := slices.IndexFunc(s.rivals, func(d *candidate) bool { return d.servesPathsBelow(c) })
		if i < 0 {
			c.refuse("its rule matches one path, whereas a route also matches those below it; use PathPrefix")
			return
		}
		priority = min(priority, s.rivals[i].priority)
	}
	var toWiden []*candidate // they only change once no rival has caused a refusal
	for _, rival := range s.rivals {
		if route := s.checkRival(c, rival, priority); route != nil {
			toWiden = append(toWiden, route)
		}
		if c.refusal != "" {
			return
		}
	}
	s.routes[c.path] = c
	for _, route := range toWiden {
		route.isWide = true
	}
}

// checkRival refuses c if a rival keeps it from having a route. It returns a route that has to be widened for c to be
// safe, or nil; see checkStricterRival.
func (s *site) checkRival(c, rival *candidate, priority int) (toWiden *candidate) {
	if c.skipsDefault && rival.isTLS && rival.tlsOptions != c.tlsOptions { // pkg/server/aggregator.go
		c.refuse("the router %s has other TLS options for that hostname, so Traefik uses the default ones for "+
			"both; give them the same options", rival.router.name)
		return nil
	}
	sharesPaths := rival.matchesAllBelow(c.path) || isBelow(rival.path, c.path)
	if !sharesPaths || !c.mayLoseTo(rival, priority) {
		return nil
	}
	if rival.isStricterThan(c) {
		return s.checkStricterRival(c, rival)
	}
	// A route for a router that Traefik never uses is only harmless if its requests arrive as they did.
	if c.isShadowedBy(rival) && !c.forwardsLike(rival) {
		c.refuse("Traefik gives all of its requests to the router %s; raise its priority", rival.router.name)
	}
	return nil
}

// checkStricterRival refuses c if its route would get requests that Traefik gives to a stricter rival. It returns the
// route that has to match within a segment to keep them from c, if there is one.
func (s *site) checkStricterRival(c, rival *candidate) (toWiden *candidate) {
	// An open route for / is safe beside a protected router for /admin only if a longer route takes those requests.
	// That route was chosen earlier, and has been checked against the same rivals.
	between := s.outermostRouteBetween(c, rival)
	if between == nil {
		c.refuse("it would also serve requests that the router %s protects; give it the same protection, or add "+
			"routes for both in a playbook", rival.router.name)
		return nil
	}
	// PathPrefix(`/admin`) also protects /admin.php, but a route for /admin matches whole segments. So c would get
	// that request, which matters if it leads to the protected service. A router from a file has no known target.
	missesPartialSegments := between.path == rival.prefix && !rival.rule.isExact
	mayShareTarget := rival.target == c.target || rival.target == nil
	if !missesPartialSegments || !mayShareTarget {
		return nil
	}
	if s.canWiden(between) {
		return between
	}
	c.refuse("it would also serve paths such as %[1]s.php, which the router %[2]s protects but a route for %[1]s "+
		"doesn't match; if there are none, change that router to Path(`%[1]s`) || PathPrefix(`%[1]s/`)",
		rival.path, rival.router.name)
	return nil
}

// outermostRouteBetween returns the route with the shortest path that keeps inner's requests from outer, or nil.
func (s *site) outermostRouteBetween(outer, inner *candidate) *candidate {
	var outermost *candidate
	for path := inner.path; len(path) > len(outer.path); path = parentPath(path) {
		// A route without TLS gets none of the HTTPS requests.
		if route := s.routes[path]; route != nil && (route.isTLS || !outer.isTLS) {
			outermost = route
		}
	}
	return outermost
}

// parentPath returns a path without its last segment. The root is "".
func parentPath(path string) string { return path[:max(0, strings.LastIndex(path, "/"))] }

// canWiden reports whether the route for a path such as /admin may also get /admin.php: its router matches that, and no
// stricter router may take it.
func (s *site) canWiden(c *candidate) bool {
	if c.rule.isExact || c.prefix != c.path {
		return false // Path(`/admin`) or PathPrefix(`/admin/`)
	}
	for _, rival := range s.rivals {
		extendsSegment := strings.HasPrefix(rival.prefix, c.path) && !isBelow(rival.path, c.path) // /admin2
		encloses := !rival.rule.isExact && strings.HasPrefix(c.path, rival.prefix)                // /adm
		overlaps := extendsSegment || encloses
		if overlaps && c.mayLoseTo(rival, c.priority) && rival.isStricterThan(c) {
			return false
		}
	}
	return true
}
