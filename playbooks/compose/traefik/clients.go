package traefik

import (
	"net/netip"
	"slices"
)

// networks is a list of allowed clients.
type networks struct {
	written []string
	parsed  []netip.Prefix // nil if a variable has no value
}

// isWithin reports whether every client of n is also one of other.
func (n *networks) isWithin(other *networks) bool {
	if n == nil {
		return false // it allows everyone
	}
	if slices.Equal(n.written, other.written) {
		return true // whatever values their variables get
	}
	if n.parsed == nil {
		return false
	}
	for _, p := range n.parsed {
		if !other.contains(p) {
			return false
		}
	}
	return true
}

func (n *networks) contains(p netip.Prefix) bool {
	return slices.ContainsFunc(n.parsed, func(q netip.Prefix) bool {
		return q.Bits() <= p.Bits() && q.Contains(p.Addr())
	})
}

// parseNetwork parses a network in CIDR notation, or a single address.
func parseNetwork(text string) (netip.Prefix, error) {
	if address, err := netip.ParseAddr(text); err == nil {
		return address.Prefix(address.BitLen())
	}
	return netip.ParsePrefix(text)
}

// readNetworks reads a list of allowed clients, whose elements may have variables.
func (im *Project) readNetworks(c *candidate, list []string) *networks {
	n := &networks{}
	allKnown := true
	for _, text := range list {
		value, known := im.Resolve(text)
		if !known {
			allKnown = false
			n.written = append(n.written, text)
			continue
		}
		clients := commaList(value)
		for _, client := range clients {
			p, err := parseNetwork(client)
			switch {
			case err != nil:
				c.refuseGuard("its allowed client %q is neither an address nor a network", client)
			case p != p.Masked(): // 10.1.2.3/8 means 10.0.0.0/8
				n.written = append(n.written, p.Masked().String())
			case client == value:
				n.written = append(n.written, text) // a variable stays a param
			default:
				n.written = append(n.written, client)
			}
			n.parsed = append(n.parsed, p.Masked())
		}
		if len(clients) != 1 {
			im.Fix(c.at, text) // notes that a variable with a whole list doesn't become a param
		}
	}
	if !allKnown {
		n.parsed = nil
	}
	return n
}

// intersect returns the clients in both lists. Two networks are either nested or disjoint, so none has to be split.
func (n *networks) intersect(other *networks) *networks {
	both := &networks{}
	for _, p := range slices.Concat(n.parsed, other.parsed) {
		if n.contains(p) && other.contains(p) && !both.contains(p) {
			both.parsed = append(both.parsed, p)
			both.written = append(both.written, p.String())
		}
	}
	return both
}

// narrowed returns the clients that are both in before, unless that is nil, and in a list.
func (im *Project) narrowed(c *candidate, before *networks, list []string) *networks {
	n := im.readNetworks(c, list)
	if before != nil && !slices.Equal(before.written, n.written) {
		// The intersection is computed from the current values, so note that the variables don't become params.
		for _, text := range slices.Concat(before.written, n.written) {
			im.fixedValue(&setting{value: text, at: c.at})
		}
		n = before.intersect(n)
	}
	if len(n.written) == 0 { // for a route, an empty list allows everyone
		c.refuseGuard("orch finds no client that all of its allow lists accept")
	}
	if c.entry.settings.get("proxyprotocol") != nil {
		c.refuseGuard("its allow list checks addresses from the PROXY protocol, which needs " +
			"`orch route settings --trusted-proxy`")
	}
	return n
}

func (im *Project) allowList(c *candidate, d *definition, options *setting) {
	if depth := im.fixedValue(options.get("ipstrategy.depth")); depth != "" && depth != "0" {
		c.refuseGuard("its middleware %s checks an address in X-Forwarded-For, which needs "+
			"`orch route settings --trusted-proxy`", d.name)
	}
	c.allow = im.narrowed(c, c.allow, commaList(options.get("sourcerange").text()))
}

// applyClients carries over the rule's ClientIP as the route's allow list. It doesn't make the candidate stricter than
// its rivals, because Traefik passes other clients on to the next router instead of rejecting them.
func (im *Project) applyClients(c *candidate) {
	if c.rule.clients != nil {
		c.ruleClients = im.narrowed(c, c.allow, c.rule.clients)
	}
}
