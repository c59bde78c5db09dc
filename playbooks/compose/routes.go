package compose

import (
	"slices"
	"strconv"
	"strings"

	"orch/playbooks/compose/traefik"
)

// routes is what becomes of the project's labels for Traefik. Its maps are by the names of services.
type routes struct {
	isReplaced bool // routers have hostnames, so routes take over from Traefik
	to         map[string][]*traefik.Route
	authPorts  map[string][]int // that forward_auth connects to
	hasSidecar map[string]bool  // such a service gets the ports of its sidecars
}

// findRoutes decides on the routes of all services.
func (im *importer) findRoutes() {
	all, isReplaced := traefik.Routes(im.traefikProject())
	im.routes = routes{
		isReplaced: isReplaced,
		to:         map[string][]*traefik.Route{},
		authPorts:  map[string][]int{},
		hasSidecar: map[string]bool{},
	}
	for _, r := range all {
		im.routes.to[r.Service.Name] = append(im.routes.to[r.Service.Name], r)
		if a := r.AuthService; a != nil {
			im.routes.authPorts[a.Name] = append(im.routes.authPorts[a.Name], r.AuthPort)
		}
	}
	for _, s := range im.services {
		im.routes.hasSidecar[s.sidecarOf] = true
	}
}

// readLabels reads the labels of a service.
func (im *importer) readLabels(s *service) {
	var d dict
	for _, p := range s.labels {
		key, ok := strings.CutPrefix(strings.ToLower(p.name), "traefik.")
		kind := key[:strings.IndexAny(key+".", ".[")] // its first part, such as http in http.routers.web.rule
		switch {
		case !ok || !im.routes.isReplaced: // if Traefik stays, it reads its labels
			d = append(d, part{key: text(p.name), value: valueOrEmpty(p), at: im.place(p.path)})
		case kind == "tcp", kind == "udp":
			im.todo(p.path, "%s: publish the port under `ports:` instead", p.name)
		default:
			continue // findRoutes has read those that mean something for a route
		}
	}
	if len(d) > 0 {
		s.args["labels"] = d
	}
	im.addRoutes(s)
}

// addRoutes gives a service its routes, and the ports that they need. All ports are declared first, because a route
// only names its port if the task may have several.
func (im *importer) addRoutes(s *service) {
	routes := im.routes.to[s.name]
	ports := make([]node, len(routes))
	for i, c := range routes {
		ports[i] = im.routePort(s, c)
	}
	for _, port := range im.routes.authPorts[s.name] {
		im.declarePort(s, number(port), s.path)
	}
	for i, c := range routes {
		route := im.expression(c.Call()).(*call)
		if len(s.lists["ports"]) > 1 || s.isSidecar() || im.routes.hasSidecar[s.name] {
			route.with("port", ports[i])
		}
		s.add("routes", route, im.place(c.At))
	}
}

// routePort returns the port of a route, and adds it to the service's. Without a label, Traefik uses the lowest port
// that the container exposes (pkg/provider/docker/shared.go).
func (im *importer) routePort(s *service, c *traefik.Route) (port node) {
	switch known := tcpPorts(s); {
	case c.Port != "":
		port = im.int(c.At, text(c.Port))
	case len(known) > 0:
		return slices.MinFunc(known, func(a, b node) int { return im.portNumber(a) - im.portNumber(b) })
	default: // Traefik would read the image's EXPOSE, which the importer can't see
		v := im.vars.named(strings.ReplaceAll(s.nameInStack, "-", "_")+"_port", im.place(c.At))
		v.kind = "int"
		v.users = []string{s.name}
		port = im.useAt(c.At, use{v: v})
		im.note(c.At, "the param %s has to be the port on which it listens", v.name)
	}
	im.declarePort(s, port, c.At)
	return port
}

// portNumber returns the current number of a port, which is a number or a param. It is 0 for a required param.
func (im *importer) portNumber(port node) int {
	digits := im.printed(port)
	if param, isParam := port.(text); isParam {
		digits = im.valueOrSource(param)
	}
	n, _ := strconv.Atoi(digits)
	return n
}

// tcpPorts returns the TCP ports that a service has so far.
func tcpPorts(s *service) (known []node) {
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
	if !slices.ContainsFunc(tcpPorts(s), func(n node) bool { return im.printed(n) == im.printed(port) }) {
		s.add("ports", port, im.place(at))
	}
}

// expression returns a value of package traefik as a part of the playbook.
func (im *importer) expression(v traefik.Value) node {
	switch v := v.(type) {
	case string:
		return text(v)
	case []string:
		return texts(v)
	case int:
		return number(v)
	case bool: // a traefik.Value is never false
		return word("True")
	case []traefik.Label:
		var d dict
		for _, l := range v {
			d = append(d, part{key: text(l.Name), value: text(l.Value), at: im.place(l.At)})
		}
		return d
	case *traefik.Call:
		made := fn(v.Func)
		for i, value := range v.Values {
			made.with(v.Names[i], im.expression(value))
		}
		return made
	}
	return v // a secret or a size, which is a node already
}

// routeSecret returns a secret with a value. If that is unknown, somebody has to create the secret.
func (im *importer) routeSecret(at []string, name, value string, isKnown bool) traefik.Value {
	var s *secret
	if isKnown {
		s = im.literalSecret(name, value, im.place(at))
	} else {
		s = im.externalSecret(name, im.place(at))
	}
	s.printed = true
	return word(s.ident)
}

// routeTodo makes a TODO once, although a router has several candidates.
func (im *importer) routeTodo(at []string, todo string) {
	if !slices.Contains(im.byName[at[1]].comments, "TODO(you): "+todo) {
		im.todo(at, "%s", todo)
	}
}
