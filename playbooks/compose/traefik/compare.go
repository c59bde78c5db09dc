package traefik

import "strings"

// This file compares two candidates for one hostname: which gets a request in Traefik, and what each does with it.

// matchesAllBelow reports whether the path in c's rule matches everything below a path.
func (c *candidate) matchesAllBelow(path string) bool {
	return !c.rule.isExact && strings.HasPrefix(path+"/", c.prefix)
}

// servesPathsBelow reports whether c already serves the paths below an exact path as a route for that one would.
func (c *candidate) servesPathsBelow(exact *candidate) bool {
	if c.refusal != "" || c.rule.isExact {
		return false
	}
	if c.ruleClients != nil {
		return false // Traefik gives the requests of other clients to another router, which may treat them differently
	}
	if !isBelow(exact.path, c.path) || !exact.sharesConnections(c) {
		return false
	}
	return c.forwardsLike(exact) && !c.isStricterThan(exact)
}

func (c *candidate) hasSameBackend(d *candidate) bool {
	return c.target == d.target && c.port == d.port
}

// forwardsLike reports whether a request arrives at the same port, with the same path, through either candidate.
func (c *candidate) forwardsLike(d *candidate) bool {
	if !c.hasSameBackend(d) || c.stripsPath != d.stripsPath {
		return false
	}
	return !c.stripsPath || c.path == d.path
}

// isShadowedBy reports whether Traefik gives all of c's requests to a rival. The bare path doesn't count: a rival for
// /api/ shadows a router for /api, whose route would take everything below /api/ from it.
func (c *candidate) isShadowedBy(rival *candidate) bool {
	if rival.rule.other != "" || rival.rule.clients != nil {
		return false // c gets the requests that don't meet this condition
	}
	return rival.matchesAllBelow(c.path) && c.sharesConnections(rival) && rival.priority > c.priority
}

// mayLoseTo reports whether Traefik may give a rival a request that both match, if c has this priority.
func (c *candidate) mayLoseTo(rival *candidate, priority int) bool {
	if rival == c {
		return false
	}
	if c.isTLS && !rival.isTLS {
		return false // the rival never sees an HTTPS request
	}
	// A private entry point gets other connections. But if Traefik isn't in the project, it may as well be public.
	if rival.entry.hidden != "" && rival.proxy.isInProject() {
		return false
	}
	if rival.priority >= priority {
		return true
	}
	// Priorities don't count between entry points, and a single route would replace both routers. That doesn't apply
	// to a rival whose rule names no host, such as a catch-all, because the route is for one hostname.
	return rival.path == c.path && rival.host != "" && !c.sharesConnections(rival)
}

// sharesConnections reports whether two candidates compete for the same connections.
func (c *candidate) sharesConnections(d *candidate) bool {
	if c.proxy != d.proxy || c.isTLS != d.isTLS {
		return false
	}
	// An entry point without a name stands for unknown default ones, which may include any other.
	return c.entry.name == d.entry.name || c.entry.name == "" || d.entry.name == ""
}

func (c *candidate) isEquallyStrict(d *candidate) bool {
	return !c.isStricterThan(d) && !d.isStricterThan(c)
}

// isStricterThan reports whether c may reject a request that the route of d would accept. It has a case for each field
// of guards. Two candidates with different guards are each stricter than the other.
func (c *candidate) isStricterThan(d *candidate) bool {
	switch {
	case c.hasUnknownGuards,
		c.redirects && !d.isTLS,
		c.clientCA != "" && c.clientCA != d.clientCA,
		c.login != nil && !d.login.isWithin(c.login),
		c.allow != nil && !d.allowedClients().isWithin(c.allow),
		c.authServer != nil && !d.authServer.isSame(c.authServer),
		c.rate != rate{} && c.rate != d.rate:
		return true
	}
	return false
}
