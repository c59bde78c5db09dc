package compose

import (
	"cmp"
	"fmt"
	"go/parser"
	"slices"
	"strconv"
	"strings"
)

// The files traefik*.go turn Traefik's routers into routes, and fail closed: a router becomes a route only if
// everything that applies to it is carried over or known to be harmless. Each router yields a candidate for each of its
// entry points, hostnames and paths (traefik_router.go, traefik_middlewares.go); then those are chosen that take no
// requests from a stricter one (traefik_choose.go). Paths such as pkg/rules name the source of Traefik 3.7.

// traefik is what becomes of the project's labels for Traefik.
type traefik struct {
	isReplaced bool // routers have hostnames, so routes take over from Traefik
	routes     map[*service][]*candidate
	authPorts  map[*service][]int  // that forward_auth connects to
	cookies    map[string]*service // who sets a sticky cookie, by "HOST NAME"
	hasSidecar map[string]bool     // by the name of a service, which gets the ports of its sidecars
}

// container is a service as Traefik sees it.
type container struct {
	s        *service
	labels   []pair
	settings *setting // from the labels that start with "traefik."
	unknown  string   // a label that may be a guard
}

// harmlessLabels are those outside traefik.http that guard nothing, also in Traefik 1.
const harmlessLabels = `enable docker swarm tcp udp tls.stores constraint-label constraint tags port backend weight
	frontend.rule frontend.priority frontend.passhostheader`

// findProxy finds Traefik itself, which routes replace, and decides on the routes of all services.
func (im *importer) findProxy() {
	var containers []*container
	var own []*service
	im.traefik.hasSidecar = map[string]bool{}
	for _, s := range im.services {
		im.traefik.hasSidecar[s.host] = true
		isProxy := im.isTraefik(s)
		if tag, _ := im.traefikVersion(s); isProxy && (tag == "1" || strings.HasPrefix(tag, "1.")) {
			im.traefik.isReplaced = false // version 1 has other labels, so it stays and reads them
			return
		} else if isProxy {
			own = append(own, s)
		}
		c := im.container(s)
		containers = append(containers, c)
		for _, r := range c.settings.get("http.routers").all() {
			if rule := r.get("rule"); rule != nil && !isProxy &&
				strings.Contains(strings.ToLower(im.current(rule.value)), "host(") {
				im.traefik.isReplaced = true
			}
		}
	}
	if !im.traefik.isReplaced {
		return
	}
	var all []*candidate
	for _, s := range own {
		s.replaced = true
		im.note(s.path, "it is left out, as every node serves the routes on ports 80 and 443; "+
			"`orch route settings` has what its own settings say")
	}
	for _, s := range own {
		all = append(all, im.candidates(im.readProxy(s), containers)...)
	}
	if own == nil {
		all = im.candidates(&proxy{}, containers)
	}
	im.traefik.routes = map[*service][]*candidate{}
	im.traefik.authPorts, im.traefik.cookies = map[*service][]int{}, map[string]*service{}
	for _, c := range im.choose(all) {
		if a := c.authServer; a != nil && a.service != nil {
			im.traefik.authPorts[a.service] = append(im.traefik.authPorts[a.service], int(a.spec.Port))
		}
		im.traefik.routes[c.target] = append(im.traefik.routes[c.target], c)
	}
}

func (im *importer) container(s *service) *container {
	deploy, _ := s.node["deploy"].(map[string]any)
	c := &container{s: s, settings: &setting{}, labels: slices.Concat(
		im.pairs(below(s.path, "labels"), s.node["labels"]),
		im.pairs(below(below(s.path, "deploy"), "labels"), deploy["labels"]))}
	for _, p := range c.labels {
		name := im.current(text(p.name))
		key, ok := strings.CutPrefix(strings.ToLower(name), "traefik.")
		if !ok {
			continue
		}
		c.settings.set(name[len("traefik."):], labelValue(p), p.path)
		if !isAmong(key, harmlessLabels+" http.routers http.middlewares http.services") {
			c.unknown = cmp.Or(c.unknown, name)
		}
	}
	return c
}

// ignores says why a Traefik doesn't read a container's labels, or returns "" (pkg/provider/docker/config.go).
func (im *importer) ignores(p *proxy, c *container) string {
	enable := c.settings.get("enable")
	switch {
	case enable != nil && !im.isOn(enable, false):
		return "traefik.enable isn't true"
	case p.s == nil || p.err != nil:
		return ""
	case p.provider == nil:
		return p.s.name + " has no Docker provider"
	case enable == nil && !im.isOn(p.provider.get("exposedbydefault"), true):
		return p.s.name + " serves only services with traefik.enable=true"
	}
	constraints := im.settled(p.provider.get("constraints"))
	if constraints == "" {
		return ""
	}
	labels := map[string]string{"com.docker.compose.project": im.project.Name, "com.docker.compose.service": c.s.name}
	for _, l := range c.labels {
		labels[im.current(text(l.name))] = im.current(labelValue(l))
	}
	if e, err := parser.ParseExpr(constraints); err == nil {
		if met, valid := meets(e, labels); met && valid {
			return ""
		}
	}
	return fmt.Sprintf("its labels don't meet the constraints of %s, %s", p.s.name, constraints)
}

// labels reads the labels of a service.
func (im *importer) labels(s *service) {
	var d dict
	for _, p := range s.labels {
		key, ok := strings.CutPrefix(strings.ToLower(p.name), "traefik.")
		switch {
		case !ok || !im.traefik.isReplaced: // if Traefik stays, it reads its labels
			d = append(d, part{key: text(p.name), value: labelValue(p), at: im.place(p.path)})
		case isAmong(key, "enable http"):
		case isAmong(key, "tcp udp"):
			im.todo(p.path, "%s: publish the port under `ports:` instead", p.name)
		default:
			im.note(p.path, "%s is left out: routes have no such setting", p.name)
		}
	}
	if len(d) > 0 {
		s.args["labels"] = d
	}
	routes := im.traefik.routes[s]
	ports := make([]node, len(routes))
	for i, c := range routes {
		ports[i] = im.routePort(s, c)
	}
	for _, port := range im.traefik.authPorts[s] {
		im.declarePort(s, number(port), s.path)
	}
	for i, c := range routes {
		route := im.route(c)
		if len(s.lists["ports"]) > 1 || s.host != "" || im.traefik.hasSidecar[s.name] {
			route.with("port", ports[i])
		}
		s.lists["routes"] = append(s.lists["routes"], part{value: route, at: im.place(c.at)})
	}
}

func labelValue(p pair) text {
	if p.value == nil {
		return ""
	}
	return *p.value
}

// routePort returns the port of a route, and adds it to the service's. Without a label, Traefik uses the lowest port
// that the container exposes (pkg/provider/docker/shared.go).
func (im *importer) routePort(s *service, c *candidate) (port node) {
	switch known := streamPorts(s); {
	case c.port != "":
		port = im.int(c.at, c.port)
	case len(known) > 0:
		value := func(n node) int {
			t, _ := n.(text)
			i, _ := strconv.Atoi(cmp.Or(im.current(t), im.printed(n)))
			return i
		}
		return slices.MinFunc(known, func(a, b node) int { return value(a) - value(b) })
	default: // Traefik would ask the image
		v := im.vars.named(strings.ReplaceAll(s.as, "-", "_")+"_port", im.place(c.at))
		v.kind, v.users = "int", []string{s.name}
		t, err := im.vars.add(use{v: v})
		if err != nil {
			im.problem(c.at, "%v", err)
		}
		im.note(c.at, "the param %s has to be the port on which it listens", v.name)
		port = t
	}
	im.declarePort(s, port, c.at)
	return port
}

// streamPorts returns the TCP ports that a service has so far.
func streamPorts(s *service) (known []node) {
	for _, p := range s.lists["ports"] {
		if long, ok := p.value.(*call); !ok {
			known = append(known, p.value)
		} else if !slices.ContainsFunc(long.parts, func(p part) bool { return p.value == text("udp") }) {
			known = append(known, long.parts[0].value)
		}
	}
	return known
}

// declarePort adds a TCP port to those of a service, unless it has it.
func (im *importer) declarePort(s *service, port node, at []string) {
	if !slices.ContainsFunc(streamPorts(s), func(n node) bool { return im.printed(n) == im.printed(port) }) {
		s.lists["ports"] = append(s.lists["ports"], part{value: port, at: im.place(at)})
	}
}

// route returns the call for a chosen candidate, and makes its notes.
func (im *importer) route(c *candidate) *call {
	route := fn("route", c.rule.host)
	if c.isWide {
		route.with("path", c.rule.path+"*")
	} else if c.path != "" {
		route.with("path", c.rule.path)
	}
	if !c.isTLS {
		route.with("tls", text("off"))
		im.note(c.at, `its route has tls = "off" and serves plain HTTP, as its router has no TLS; `+
			"for HTTPS, add the router's label tls=true")
	}
	if c.stripsPath {
		route.with("strip_path", word("True"))
	}
	if c.isTLS {
		route.with("hsts", c.hsts)
	}
	if allow := cmp.Or(c.reach, c.allow); allow != nil {
		route.with("allow", texts(allow.written))
	}
	secretOf := func(name, value string, known bool) node {
		var s *secret
		if known {
			s = im.literal(c.target.name+name, value, im.place(c.at))
		} else if s = c.login.secret; s == nil {
			s = im.secret(c.target.name+name, im.place(c.at))
			c.login.secret = s
		}
		s.printed = true
		return word(s.ident)
	}
	if c.login != nil {
		route.with("auth", secretOf("_users", strings.Join(c.login.users, "\n"), c.login.isKnown))
	}
	if c.clientCA != "" {
		route.with("client_ca", secretOf("_client_ca", c.clientCA, true))
	}
	route.with("forward_auth", c.authServer.call()).with("rate_limit", c.rate.call()).with("cors", c.cors)
	route.with("max_body", c.maxBody).with("compress", c.compress).with("sticky", im.sticky(c))
	route.with("task_tls", c.taskTLS.call(func(ca string) node { return secretOf("_ca", ca, true) }))
	if len(c.headers) > 0 {
		route.with("headers", c.headers)
	}
	if len(c.requestHeaders) > 0 {
		route.with("request_headers", c.requestHeaders)
	}
	for _, note := range c.notes {
		im.note(c.at, "%s", note)
	}
	for _, todo := range c.todos {
		im.routeTodo(c.at, todo)
	}
	return route
}

// routeTodo makes a TODO once, although a router has several candidates.
func (im *importer) routeTodo(at []string, todo string) {
	if !slices.Contains(im.byName[at[1]].comments, "TODO(you): "+todo) {
		im.todo(at, "%s", todo)
	}
}
