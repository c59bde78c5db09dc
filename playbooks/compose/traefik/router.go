package traefik

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path"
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

// lookup returns the definition that a reference such as auth@file means. Without @, it means one from the same
// provider (pkg/server/provider/provider.go).
func (p *proxy) lookup(kind, reference, from string) *definition {
	name, provider, _ := strings.Cut(reference, "@")
	if provider == "swarm" {
		provider = "docker"
	}
	return p.defined[kind+" "+name+"@"+cmp.Or(provider, from)]
}

// definitionKinds are the sections of the dynamic configuration that have definitions.
var definitionKinds = []string{
	"http.routers", "http.middlewares", "http.services", "http.serverstransports", "tls.options",
}

// define adds the definitions in a container's labels, or in a file, to p. It returns the routers among them.
func (im *Project) define(p *proxy, root *setting, provider string, container *Service) (routers []*definition) {
	for _, kind := range definitionKinds {
		for _, s := range root.get(kind).all() {
			d := &definition{setting: s, provider: provider, container: container}
			key := kind + " " + s.name + "@" + provider
			if first := p.defined[key]; first == nil {
				p.defined[key] = d
			} else if im.signature(first.setting) != im.signature(s) {
				first.conflicts = true
				d.conflicts = true
			}
			if kind == "http.routers" {
				routers = append(routers, d)
			}
		}
	}
	return routers
}

// candidates returns the candidates of all routers that a Traefik has. It reads all definitions first, because a router
// may refer to those of any container or file.
func (im *Project) candidates(p *proxy) (all []*candidate) {
	p.defined = map[string]*definition{}
	var routers []*definition
	for _, s := range im.Services {
		if why := im.whyIgnored(p, s); why != "" {
			if ignored := s.settings.get("http.routers").all(); ignored != nil && s.Proxy == nil {
				im.Todo(ignored[0].at, "it gets no route, as Traefik doesn't serve it: "+why+
					"; change that if you want it served")
			}
			continue
		}
		routers = append(routers, im.define(p, s.settings, "docker", s)...)
		if im.reliesOnDefaultRule(s) {
			im.Note(s.below("labels"), "Traefik's default rule is left out; for a route, add a router "+
				"with a Host rule")
		}
	}
	for _, root := range p.files {
		routers = append(routers, im.define(p, root, "file", nil)...)
	}
	for _, r := range routers {
		all = append(all, im.routerCandidates(p, r)...)
	}
	return all
}

// reliesOnDefaultRule reports whether a service's labels ask Traefik to serve it over HTTP, but define no router.
func (im *Project) reliesOnDefaultRule(s *Service) bool {
	if s.settings.get("http.routers").all() != nil || s.Proxy != nil {
		return false
	}
	isExposed := im.isOn(s.settings.get("enable")) || s.settings.get("http.services") != nil
	return isExposed && s.settings.get("tcp") == nil
}

// routerOptions are those that are carried over or harmless (Router in pkg/config/dynamic/http_config.go).
const routerOptions = `rule rulesyntax entrypoints middlewares service priority observability tls.certresolver
	tls.domains tls.options`

// routerCandidates returns a candidate for each entry point of a router and each alternative of its rule.
func (im *Project) routerCandidates(p *proxy, r *definition) (all []*candidate) {
	switch im.fixedValue(r.get("service")) {
	case "api@internal", "dashboard@internal", "ping@internal", "prometheus@internal":
		return nil // Traefik's own pages disappear with it
	}
	base := candidate{router: r, proxy: p, at: r.at}
	if rule := r.get("rule"); rule != nil {
		base.at = rule.at
	}
	rules, defaultPriority, err := im.routerRule(r)
	if err != nil {
		im.Todo(base.at, fmt.Sprintf("the router %s gets no route, as %v", r.name, err))
		return nil
	}
	im.applyPriority(&base, defaultPriority)
	im.checkRouter(&base)
	for _, entry := range im.routerEntryPoints(p, r) {
		for _, rule := range rules {
			c := base
			c.entry = entry
			c.rule = rule
			im.completeCandidate(&c)
			all = append(all, &c)
		}
	}
	return all
}

// unknownPriority outranks all others, so that the guards of a router count wherever it may match.
const unknownPriority = math.MaxInt

// routerRule returns the alternatives of a router's rule, and the priority that Traefik derives from the rule.
func (im *Project) routerRule(r *definition) (rules []alternative, priority int, err error) {
	rule := r.get("rule").text()
	rules, err = readRule(rule)
	current, known := im.Resolve(rule)
	// A variable can only stay a param within one quoted value. Here it may hold several, or a whole matcher.
	if known && (err != nil || strings.Count(current, "`") != strings.Count(rule, "`")) {
		rules, err = readRule(im.fixedValue(r.get("rule")))
	}
	priority = len(im.current(rule)) // pkg/muxer/http/mux.go
	switch {
	case rule == "":
		return nil, 0, errors.New("it has no rule; add one with Host")
	case err != nil && known:
		return nil, 0, fmt.Errorf("%w: %s; correct it", err, current)
	case err != nil:
		return []alternative{{other: "a variable without a value"}}, unknownPriority, nil
	}
	return rules, priority, nil
}

func (im *Project) applyPriority(c *candidate, defaultPriority int) {
	text := im.fixedValue(c.router.get("priority"))
	if text == "" || text == "0" {
		c.priority = defaultPriority
		return
	}
	priority, err := strconv.Atoi(text)
	if err != nil {
		priority = unknownPriority
		c.refuse("its priority %s isn't a number; correct it", text)
	}
	c.priority = priority
}

// completeCandidate applies everything that a request passes in Traefik, in the same order: the middlewares of the
// entry point come before the router's, and the service's come last.
func (im *Project) completeCandidate(c *candidate) {
	im.applyRule(c)
	im.applyEntryPoint(c)
	im.applyMiddlewares(c, c.router.get("middlewares"), c.router.provider, nil)
	im.applyService(c)

	// The remaining steps need the result of all middlewares.
	im.applyClients(c)
	c.checkCopies()
	if c.redirects && !c.proxy.isInProject() && c.entry.name == "" {
		c.isTLS = true // of the unknown default entry points, only one with TLS gets past the redirect
	}
	if c.isTLS {
		c.redirects = false // its requests use HTTPS already
	}
	if c.redirects {
		c.refuse("it only redirects to HTTPS; add a router with tls=true")
	}
}

// checkRouter checks what is the same for all candidates of a router.
func (im *Project) checkRouter(c *candidate) {
	p, r := c.proxy, c.router
	if p.err != nil {
		c.hasUnknownGuards = true
		c.refuse("orch can't read Traefik's configuration, which may protect it: %v; put the configuration into the "+
			"project, or add the route in a playbook", p.err)
	}
	for key := range r.leaves {
		if key != "tls" && !isAmong(key, routerOptions) {
			c.refuseGuard("routes have nothing like its option %s", key)
		}
	}
	if r.container == nil {
		c.refuse("it is defined in a file of Traefik; add the route in a playbook")
		return
	}
	// Version 2 and later ignore other labels, except for invalid ones in traefik.http. A Traefik outside the project
	// may have any version.
	hasInvalidLabel := !r.container.settings.get("http").hasOnly("routers middlewares services")
	if label := r.container.unknown; label != "" && (!p.isInProject() || hasInvalidLabel) {
		c.refuseGuard("orch doesn't know the label %s", label)
	}
	if r.container.HasLabelFile {
		c.refuseGuard("orch doesn't read the labels in label_file")
	}
	if r.conflicts && !r.container.HasProfiles { // with profiles, the two may never run together
		c.refuse("another service has a different router of that name, so Traefik drops both; rename one")
	}
}

// routerEntryPoints returns the entry points that a router names, or else the default ones. There is always at least
// one, so that every router has a candidate whose refusal can be reported.
func (im *Project) routerEntryPoints(p *proxy, r *definition) (all []*entryPoint) {
	names := commaList(im.fixedValue(r.get("entrypoints")))
	if len(names) == 0 {
		return p.defaultEntryPoints()
	}
	for _, name := range names {
		all = append(all, p.entryPointNamed(name))
	}
	return all
}

func (p *proxy) entryPointNamed(name string) *entryPoint {
	if !p.hasKnownConfig() {
		return assumedEntryPoint(name)
	}
	for _, e := range p.entries {
		if e.name == name {
			return e
		}
	}
	return &entryPoint{name: name, hidden: "doesn't exist"}
}

func (p *proxy) defaultEntryPoints() (all []*entryPoint) {
	for _, e := range p.entries {
		if e.isDefault {
			all = append(all, e)
		}
	}
	if len(all) > 0 {
		return all
	}
	if !p.hasKnownConfig() {
		return []*entryPoint{assumedEntryPoint("")}
	}
	return []*entryPoint{{name: "for routers that name none", hidden: "doesn't exist"}}
}

func (im *Project) applyRule(c *candidate) {
	a := c.rule
	if a.other != "" {
		c.refuse("its rule has %s, which routes can't match; use only Host, PathPrefix and ClientIP", a.other)
	}
	im.applyHost(c)
	c.prefix = im.current(a.path)
	c.path = strings.TrimSuffix(c.prefix, "/")
	if _, known := im.Resolve(a.path); known && !isRoutePath(c.path) {
		c.refuse(`a route's path must look like "/shop"; correct the rule`)
	}
}

func (im *Project) applyHost(c *candidate) {
	c.host = im.current(c.rule.host)
	if c.rule.host == "" {
		c.refuse("its rule has no hostname; add Host to it")
		return
	}
	if _, known := im.Resolve(c.rule.host); !known {
		return // route() checks it once the param has a value
	}
	ascii, problem := spec.RouteHost(c.host)
	if problem != "" {
		if c.host == "" { // a variable is empty; without a hostname, the candidate would compete on every site
			c.host = "invalid"
		}
		c.refuse("its hostname can't have a route: %s", problem)
		return
	}
	c.host = ascii
}

func isRoutePath(p string) bool {
	if p == "" {
		return true
	}
	return path.Clean("/"+p) == p && !strings.ContainsAny(p, "?#% ")
}
