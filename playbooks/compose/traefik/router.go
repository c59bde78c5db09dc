package traefik

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"orch/engine/spec"
)

// definition is a router, middleware, service or set of TLS options.
type definition struct {
	*setting
	provider  string   // docker | file
	container *Service // nil for a file
	conflicts bool     // its name is defined again with other settings, so Traefik drops it
	login     *login   // of a basicAuth middleware, once it is read
}

// candidate is what one router does for one hostname and path on one entry point. It may become a route.
type candidate struct {
	router   *definition
	proxy    *proxy
	entry    *entryPoint
	at       []string
	rule     alternative
	host     string // of the rule, as routes spell it
	path     string // of the rule, without a slash at its end
	prefix   string // the rule's path as Traefik compares it
	priority int
	target   *Service
	port     string
	isTLS    bool
	movedTo  string // the port of its route, if the entry point has another one

	guards
	reach      *networks // allow, narrowed by the rule's ClientIP
	tlsOptions string
	// skipsDefault means that its TLS options replace default ones that ask for client certificates.
	skipsDefault bool

	applied                 int // middlewares so far
	stripsPath              bool
	hasStripped, hasCors    bool // it has passed a stripPrefix middleware, and one with CORS headers
	hsts, maxBody           Value
	printedMaxBody          string
	cors, compress          Value
	cookie                  *setting // of its sticky service
	taskTLS                 *taskTLS
	headers, requestHeaders []Label
	notes, todos            []string // for its route

	why        string // it can't become a route, and what to do about that
	isRepeated bool   // another candidate has the route for its path
	isWide     bool   // its route also matches within a segment, as PathPrefix does
}

// guards decide who may send requests.
type guards struct {
	allow      *networks
	login      *login
	clientCA   string
	authServer *authServer
	rate       rate
	redirects  bool // to HTTPS
	hasOthers  bool // there may be more, which routes lack
}

// refuse records that a candidate can't become a route.
func (c *candidate) refuse(format string, args ...any) {
	c.why = cmp.Or(c.why, fmt.Sprintf(format, args...))
}

// lacks records that a candidate has something that may be a guard and can't be carried over.
func (c *candidate) lacks(format string, args ...any) {
	c.hasOthers = true
	c.refuse(format+"; protect the service another way, then add its route in a playbook", args...)
}

func (c *candidate) note(format string, args ...any) {
	c.notes = append(c.notes, fmt.Sprintf(format, args...))
}

// lookup returns the definition that a reference such as auth@file means. Without @, it means one from the same
// provider (pkg/server/provider/provider.go).
func (p *proxy) lookup(kind, reference, from string) *definition {
	name, provider, _ := strings.Cut(reference, "@")
	if provider == "swarm" {
		provider = "docker"
	}
	return p.defined[kind+" "+name+"@"+cmp.Or(provider, from)]
}

// candidates returns those of all routers that a Traefik has.
func (im *Project) candidates(p *proxy) (all []*candidate) {
	p.defined = map[string]*definition{}
	var routers []*definition
	define := func(root *setting, provider string, c *Service) {
		for _, kind := range []string{
			"http.routers", "http.middlewares", "http.services", "http.serverstransports", "tls.options",
		} {
			for _, s := range root.get(kind).all() {
				d, key := &definition{setting: s, provider: provider, container: c}, kind+" "+s.name+"@"+provider
				if first := p.defined[key]; first == nil {
					p.defined[key] = d
				} else if im.signature(first.setting) != im.signature(s) {
					first.conflicts, d.conflicts = true, true
				}
				if kind == "http.routers" {
					routers = append(routers, d)
				}
			}
		}
	}
	for _, c := range im.Services {
		own := c.settings.get("http.routers").all()
		switch why := im.ignores(p, c); {
		case why == "":
			define(c.settings, "docker", c)
			if own == nil && c.Proxy == nil && (im.isOn(c.settings.get("enable"), false) ||
				c.settings.get("http.services") != nil) && c.settings.get("tcp") == nil {
				im.Note(c.below("labels"), "Traefik's default rule is left out; for a route, add a router "+
					"with a Host rule")
			}
		case own != nil && c.Proxy == nil:
			im.Todo(own[0].at, "it gets no route, as Traefik doesn't serve it: "+why+
				"; change that if you want it served")
		}
	}
	for _, root := range p.files {
		define(root, "file", nil)
	}
	for _, r := range routers {
		all = append(all, im.routerCandidates(p, r)...)
	}
	return all
}

// routerOptions are those that are carried over or harmless (Router in pkg/config/dynamic/http_config.go).
const routerOptions = `rule rulesyntax entrypoints middlewares service priority observability tls.certresolver
	tls.domains tls.options`

func (im *Project) routerCandidates(p *proxy, r *definition) (all []*candidate) {
	switch im.settled(r.get("service")) {
	case "api@internal", "dashboard@internal", "ping@internal", "prometheus@internal":
		return nil // they go with Traefik
	}
	base := candidate{router: r, proxy: p, at: cmp.Or(r.get("rule"), r.setting).at}
	rule := cmp.Or(r.get("rule"), &setting{}).value
	rules, err := readRule(rule)
	current, known := im.Resolve(rule)
	if known && (err != nil || strings.Count(current, "`") != strings.Count(rule, "`")) {
		rules, err = readRule(im.settled(r.get("rule"))) // a variable holds more than one value
	}
	base.priority = len(im.current(rule)) // pkg/muxer/http/mux.go
	switch {
	case rule == "":
		im.Todo(base.at, fmt.Sprintf("the router %s gets no route, as it has no rule; add one with Host", r.name))
		return nil
	case err != nil && known:
		im.Todo(base.at, fmt.Sprintf("the router %s gets no route, as %v: %s; correct it", r.name, err, current))
		return nil
	case err != nil:
		rules, base.priority = []alternative{{other: "a variable without a value"}}, math.MaxInt
	}
	if priority := im.settled(r.get("priority")); priority != "" && priority != "0" {
		if base.priority, err = strconv.Atoi(priority); err != nil {
			base.priority = math.MaxInt
			base.refuse("its priority %s isn't a number; correct it", priority)
		}
	}
	im.checkRouter(&base)
	for _, e := range im.routerEntryPoints(p, r) {
		for _, a := range rules {
			c := base
			c.entry, c.rule = e, a
			im.applyRule(&c)
			im.applyEntryPoint(&c)
			im.applyMiddlewares(&c, r.get("middlewares"), r.provider, nil)
			im.applyService(&c)
			im.applyClients(&c)
			c.checkCopies()
			if c.redirects && p.s == nil && e.name == "" {
				c.isTLS = true // only an entry point with TLS gets past the redirect
			}
			if c.redirects = c.redirects && !c.isTLS; c.redirects {
				c.refuse("it only redirects to HTTPS; add a router with tls=true")
			}
			all = append(all, &c)
		}
	}
	return all
}

// checkRouter checks what is the same for all candidates of a router.
func (im *Project) checkRouter(c *candidate) {
	p, r := c.proxy, c.router
	if p.err != nil {
		c.hasOthers = true
		c.refuse("orch can't read Traefik's configuration, which may protect it: %v; put the configuration into the "+
			"project, or add the route in a playbook", p.err)
	}
	for key := range r.leaves {
		if key != "tls" && !isAmong(key, routerOptions) {
			c.lacks("routes have nothing like its option %s", key)
		}
	}
	if r.container == nil {
		c.refuse("it is defined in a file of Traefik; add the route in a playbook")
		return
	}
	// Version 2 and later ignore other labels, except for invalid ones in traefik.http.
	if label := r.container.unknown; label != "" && (p.s == nil || r.container.settings.get("http").other(
		"routers middlewares services") != "") {
		c.lacks("orch doesn't know the label %s", label)
	}
	if r.container.HasLabelFile {
		c.lacks("orch doesn't read the labels in label_file")
	}
	if r.conflicts && !r.container.HasProfiles { // with profiles, the two may never run together
		c.refuse("another service has a different router of that name, so Traefik drops both; rename one")
	}
}

func (im *Project) routerEntryPoints(p *proxy, r *definition) (all []*entryPoint) {
	names := commaList(im.settled(r.get("entrypoints")))
	isUnknown := p.s == nil || p.err != nil
	for _, name := range names {
		if i := slices.IndexFunc(p.entries, func(e *entryPoint) bool { return e.name == name }); isUnknown {
			all = append(all, assumedEntryPoint(name))
		} else if i >= 0 {
			all = append(all, p.entries[i])
		} else {
			all = append(all, &entryPoint{name: name, hidden: "doesn't exist"})
		}
	}
	for _, e := range p.entries {
		if names == nil && e.isDefault {
			all = append(all, e)
		}
	}
	switch {
	case all != nil:
		return all
	case isUnknown:
		return []*entryPoint{assumedEntryPoint("")}
	}
	return []*entryPoint{{name: "for routers that name none", hidden: "doesn't exist"}}
}

func (im *Project) applyRule(c *candidate) {
	a := c.rule
	if a.other != "" {
		c.refuse("its rule has %s, which routes can't match; use only Host, PathPrefix and ClientIP", a.other)
	}
	c.host, c.prefix = im.current(a.host), im.current(a.path)
	c.path = strings.TrimSuffix(c.prefix, "/")
	if _, known := im.Resolve(a.host); a.host == "" {
		c.refuse("its rule has no hostname; add Host to it")
	} else if ascii, problem := spec.RouteHost(c.host); known && problem != "" {
		c.host = cmp.Or(c.host, "invalid")
		c.refuse("its hostname can't have a route: %s", problem)
	} else if known {
		c.host = ascii
	}
	if _, known := im.Resolve(a.path); known && c.path != "" &&
		(path.Clean("/"+c.path) != c.path || strings.ContainsAny(c.path, "?#% ")) {
		c.refuse(`a route's path must look like "/shop"; correct the rule`)
	}
}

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
		allows := isAmong(key, "http.encodedcharacters") && im.isOn(s, false)
		if key != "http" && key != "http.tls" && !allows && !isAmong(key, entryPointOptions) {
			c.lacks("routes have nothing like the option %s of its entry point %s", key, e.name)
		}
	}
	own, shared := c.router.get("tls"), e.settings.get("http.tls")
	c.isTLS = im.hasSection(own) || im.hasSection(shared)
	c.redirects = e.settings.get("http.redirections") != nil
	if im.hasSection(own) {
		im.applyTLSOptions(c, im.settled(own.get("options")), c.router.provider)
	}
	// A router's own tls section replaces the entry point's. Unless it names options, its author still expects those.
	if name := im.settled(shared.get("options")); im.hasSection(shared) && own.get("options") == nil &&
		(name != "" || !im.hasSection(own)) {
		im.applyTLSOptions(c, name, "internal")
	}
	im.applyMiddlewares(c, e.settings.get("http.middlewares"), "internal", nil)
	if c.proxy.s == nil {
		c.note("Traefik isn't in the project, so orch assumes that it serves the routers on public ports and adds " +
			"no TLS, password or other protection beyond the labels; check that, or add Traefik to the project")
	} else if usual := map[bool]string{false: "80", true: "443"}[c.isTLS]; e.port != usual {
		c.movedTo = usual
		c.note("its route is served on port %s, not on the port of Traefik's entry point %s", usual, e.name)
	}
}

// harmlessServiceOptions only tune the load balancer (pkg/config/dynamic/http_config.go).
const harmlessServiceOptions = `loadbalancer.sticky loadbalancer.healthcheck loadbalancer.passivehealthcheck
	loadbalancer.passhostheader loadbalancer.responseforwarding loadbalancer.strategy loadbalancer.server.weight`

// applyService finds the router's target (BuildRouterConfiguration in pkg/provider/configuration.go).
func (im *Project) applyService(c *candidate) {
	from := c.router.container
	if from == nil {
		return
	}
	reference, own := im.settled(c.router.get("service")), from.settings.get("http.services").all()
	name, provider, _ := strings.Cut(reference, "@")
	isLabel := provider == "" || provider == "docker" || provider == "swarm"
	i := slices.IndexFunc(own, func(s *setting) bool { return s.name == name })
	var options *setting
	switch other := c.proxy.lookup("http.services", reference, "docker"); {
	case reference == "" && len(own) > 1:
		c.refuse("it doesn't say which of Traefik's services it uses; add its label service")
	case reference == "" && len(own) == 1:
		options = own[0]
	case isLabel && i >= 0:
		options = own[i]
	case isLabel && other != nil:
		options, from = other.setting, other.container
	case reference == "", isLabel && own == nil && im.StackName(name) == im.StackName(from.Name+"-"+im.Name):
	default:
		c.hasOthers = true // such as noop@internal, which keeps requests from other routers
		c.refuse("no labels in the project define its service %s; add the route in a playbook", reference)
	}
	c.target = from
	if from.Proxy != nil || from.IsJob {
		c.refuse("%s doesn't become a service that can have routes; move the labels to one that does", from.Name)
	}
	c.cookie = options.get("loadbalancer.sticky.cookie")
	im.applyTransport(c, options.get("loadbalancer"))
	for key, s := range options.leaves {
		switch {
		case key == "loadbalancer.server.port":
			c.port = s.value
		case key == "middlewares":
			im.applyMiddlewares(c, s, "docker", nil)
		case key == "loadbalancer.server.scheme", key == "loadbalancer.serverstransport":
		case key == "loadbalancer.sticky.cookie", isAmong(key, stickyOptions):
		case isAmong(key, harmlessServiceOptions):
			c.note("%s of Traefik is left out: requests are balanced without it", key)
		default:
			c.lacks("routes have nothing like the option %s of its service", key)
		}
	}
}
