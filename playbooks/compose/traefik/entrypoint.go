package traefik

// entryPointOptions are those that are carried over or harmless (pkg/config/static/entrypoints.go).
const entryPointOptions = `address asdefault reuseport allowacmebypass transport http2 http3 udp observability
	forwardedheaders proxyprotocol http.middlewares http.redirections http.maxheaderbytes http.encodequerysemicolons
	http.sanitizepath http.tls.certresolver http.tls.domains http.tls.options`

// applyEntryPoint adds what an entry point gives to its routers (applyModel in pkg/server/aggregator.go).
func (im *Project) applyEntryPoint(c *candidate) {
	e := c.entry
	if e.hidden != "" {
		c.refuse("its entry point %s %s, whereas a route is open on every address of every node; add the route in "+
			"a playbook, with allow = [...]", e.name, e.hidden)
	}
	for key, s := range e.settings.leaves {
		if !im.isSupportedEntryPointOption(key, s) {
			c.refuseGuard("routes have nothing like the option %s of its entry point %s", key, e.name)
		}
	}
	c.redirects = e.settings.get("http.redirections") != nil
	im.applyTLS(c)
	im.applyMiddlewares(c, e.settings.get("http.middlewares"), "internal", nil)
	if !c.proxy.isInProject() {
		c.note("Traefik isn't in the project, so orch assumes that it serves the routers on public ports and adds " +
			"no TLS, password or other protection beyond the labels; check that, or add Traefik to the project")
		return
	}
	routePort := "80"
	if c.isTLS {
		routePort = "443"
	}
	if e.port != routePort {
		c.movedTo = routePort
		c.note("its route is served on port %s, not on the port of Traefik's entry point %s", routePort, e.name)
	}
}

func (im *Project) isSupportedEntryPointOption(key string, s *setting) bool {
	if isAmong(key, "http.encodedcharacters") {
		return im.isOn(s) // an option such as allowEncodedSlash is a guard when it is off
	}
	isEmptySection := key == "http" || key == "http.tls"
	return isEmptySection || isAmong(key, entryPointOptions)
}
