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
	sites := map[string]*site{}
	for _, c := range all {
		if c.host != "" {
			if sites[c.host] == nil {
				sites[c.host] = &site{routes: map[string]*candidate{}}
			}
			sites[c.host].rivals = append(sites[c.host].rivals, c)
		}
	}
	for _, c := range all {
		if c.host == "" {
			fits := hostFilter(im.current(c.rule.pattern))
			for host, s := range sites {
				if fits(host) {
					s.rivals = append(s.rivals, c)
				}
			}
		}
	}
	// Longer paths come first, as their routes take requests from the shorter ones.
	ordered := slices.Clone(all)
	slices.SortStableFunc(ordered, func(a, b *candidate) int {
		return cmp.Or(len(b.path)-len(a.path), a.rank()-b.rank(), cmp.Compare(b.priority, a.priority),
			cmp.Compare(a.movedTo, b.movedTo))
	})
	for _, c := range ordered {
		if c.why == "" {
			sites[c.host].consider(c)
		}
	}
	var chosen []*candidate
	for _, c := range all {
		if c.why == "" {
			chosen = append(chosen, c)
		} else if !c.isSpare(sites[c.host]) {
			im.Todo(c.at, fmt.Sprintf("the router %s gets no route%s, as %s", c.router.name, c.place(), c.why))
		}
	}
	return chosen
}

// rank orders the candidates for one path: HTTPS comes before HTTP, and all clients before some.
func (c *candidate) rank() (rank int) {
	if !c.isTLS {
		rank += 2
	}
	if c.reach != nil {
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

// isSpare reports whether nobody misses a candidate, as a route or another TODO stands for it.
func (c *candidate) isSpare(s *site) bool {
	if s == nil {
		return c.redirects // routes redirect to HTTPS by themselves
	}
	if c.redirects && slices.ContainsFunc(s.rivals, func(d *candidate) bool { return d.isTLS && d.host != "" }) {
		return true
	}
	if c.entry.hidden != "" && slices.ContainsFunc(s.rivals, func(d *candidate) bool {
		return d.router == c.router && d.entry.hidden == ""
	}) {
		return true
	}
	r := s.routes[c.path]
	return r != nil && (r.router == c.router && c.rule.other == "" && c.reach == nil ||
		r.target == c.target && r.port == c.port && c.isRepeated && !c.isStricterThan(r) && !r.isStricterThan(c))
}

// consider makes a candidate a route, or refuses it.
func (s *site) consider(c *candidate) {
	if r := s.routes[c.path]; r != nil {
		c.isRepeated = true
		c.refuse("the router %s has the route for that path; merge the two", r.router.name)
		return
	}
	priority := c.priority
	if c.rule.isExact { // its route also gets the paths below, so another router has to serve those
		i := slices.IndexFunc(s.rivals, func(d *candidate) bool {
			return d.why == "" && !d.rule.isExact && d.reach == nil && isBelow(c.path, d.path) && c.isBeside(d) &&
				d.target == c.target && d.port == c.port && !d.isStricterThan(c) &&
				(!c.stripsPath && !d.stripsPath || c.stripsPath == d.stripsPath && c.path == d.path)
		})
		if i < 0 {
			c.refuse("its rule matches one path, whereas a route also matches those below it; use PathPrefix")
			return
		}
		priority = min(priority, s.rivals[i].priority)
	}
	folder := c.path + "/"
	var widened []*candidate
	for _, d := range s.rivals {
		covers := !d.rule.isExact && strings.HasPrefix(folder, d.prefix)
		switch {
		case c.skipsDefault && d.isTLS && d.tlsOptions != c.tlsOptions: // pkg/server/aggregator.go
			c.refuse("the router %s has other TLS options for that hostname, so Traefik uses the default ones for "+
				"both; give them the same options", d.router.name)
		case !covers && !isBelow(d.path, c.path), !c.mayLoseTo(d, priority):
		case d.isStricterThan(c):
			if r := s.yield(c, d); r != nil {
				widened = append(widened, r)
			}
		case covers && c.isBeside(d) && d.priority > c.priority && d.rule.other == "" && d.rule.clients == nil &&
			(d.target != c.target || d.port != c.port || d.stripsPath != c.stripsPath ||
				d.stripsPath && d.path != c.path):
			c.refuse("Traefik gives all of its requests to the router %s; raise its priority", d.router.name)
		}
		if c.why != "" {
			return
		}
	}
	s.routes[c.path] = c
	for _, r := range widened {
		r.isWide = true
	}
}

// yield refuses c if its route would get requests that Traefik gives to the stricter d. It returns the route
// that has to match within a segment to keep them from c, if there is one.
func (s *site) yield(c, d *candidate) (widened *candidate) {
	var taker *candidate // the outermost route between the two
	for p := d.path; len(p) > len(c.path); p = p[:max(0, strings.LastIndex(p, "/"))] {
		if r := s.routes[p]; r != nil && (r.isTLS || !c.isTLS) {
			taker = r
		}
	}
	switch {
	case taker == nil:
		c.refuse("it would also serve requests that the router %s protects; give it the same protection, or add "+
			"routes for both in a playbook", d.router.name)
	case taker.path == d.prefix && !d.rule.isExact && (d.target == c.target || d.target == nil):
		if s.canWiden(taker) {
			widened = taker
			break
		}
		c.refuse("it would also serve paths such as %[1]s.php, which the router %[2]s protects but a route for %[1]s "+
			"doesn't match; if there are none, change that router to Path(`%[1]s`) || PathPrefix(`%[1]s/`)",
			d.path, d.router.name)
	}
	return widened
}

// canWiden reports whether the route for a path such as /admin may also get /admin.php: its router matches that, and no
// stricter router may take it.
func (s *site) canWiden(c *candidate) bool {
	return !c.rule.isExact && c.prefix == c.path && !slices.ContainsFunc(s.rivals, func(d *candidate) bool {
		overlaps := strings.HasPrefix(d.prefix, c.path) && !isBelow(d.path, c.path) ||
			!d.rule.isExact && strings.HasPrefix(c.path, d.prefix)
		return overlaps && c.mayLoseTo(d, c.priority) && d.isStricterThan(c)
	})
}

// mayLoseTo reports whether Traefik may give d a request that both match, if c has this priority.
func (c *candidate) mayLoseTo(d *candidate, priority int) bool {
	if c.isTLS && !d.isTLS || d.entry.hidden != "" && d.proxy.s != nil { // it gets other connections
		return false
	}
	return d != c && (d.priority >= priority || d.path == c.path && d.host != "" && !c.isBeside(d))
}

// isBeside reports whether two candidates compete for the same connections.
func (c *candidate) isBeside(d *candidate) bool {
	return c.proxy == d.proxy && c.isTLS == d.isTLS &&
		(c.entry.name == d.entry.name || c.entry.name == "" || d.entry.name == "")
}

// isStricterThan reports whether c may reject a request that the route of d would accept.
func (c *candidate) isStricterThan(d *candidate) bool {
	return c.hasOthers || c.redirects && !d.isTLS || c.clientCA != "" && c.clientCA != d.clientCA ||
		c.login != nil && !d.login.isWithin(c.login) ||
		c.allow != nil && !cmp.Or(d.reach, d.allow).isWithin(c.allow) ||
		c.authServer != nil && !d.authServer.isSame(c.authServer) || c.rate != rate{} && c.rate != d.rate
}
