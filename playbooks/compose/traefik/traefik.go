// Package traefik turns the routers that Traefik would find in a Compose project into routes. It is pure.
//
// It fails closed: a router becomes a route only if everything that applies to it is carried over or known to be
// harmless. Each router yields a candidate for each of its entry points, hostnames and paths (router.go,
// middlewares.go); then those are chosen that take no requests from a stricter one (choose.go). Paths such as pkg/rules
// name the source of Traefik 3.7.
//
// A guard is anything that decides who may send requests, such as a password or an allow list. A candidate's rivals are
// the candidates that may match the same hostname. An option is carried over if the route gets an equivalent.
package traefik

import (
	"cmp"
	"fmt"
	"go/parser"
	"slices"
	"strings"
)

// Project is a Compose project, as its importer knows it. Its texts may contain runes that stand for variables, and
// each "at" is the path of a key in its files.
type Project struct {
	Name     string
	Services []*Service

	Resolve   func(text string) (value string, isKnown bool)
	Source    func(text string) string              // as it is written
	Fix       func(at []string, text string) string // its value, where its variables can't become params
	IsUse     func(rune) bool                       // it stands for a variable
	StackName func(string) string
	Open      func(path string) *Found // nil if the project lacks it
	Size      func(at []string, text string) (size Value, printed string)
	Secret    func(at []string, name, value string, isKnown bool) Value
	Note      func(at []string, format string, args ...any)
	Todo      func(at []string, text string) // a router has several candidates, so a text may come again

	cookies map[string]*Service // who sets a sticky cookie, by "HOST NAME"
}

// Service is a service as Traefik sees it.
type Service struct {
	Name, As string // in the project, and in the stack
	At       []string
	Labels   []Label
	Names    []string // that Docker's DNS knows it by
	// IsReachable means that it always runs on the project's networks.
	IsReachable, IsJob, HasProfiles, HasLabelFile bool
	// Proxy is nil unless the service runs Traefik. It is only called if routes replace that.
	Proxy func() *Container

	settings *setting // from the labels that start with "traefik."
	unknown  string   // a label that may be a guard
}

func (s *Service) below(key string) []string { return append(slices.Clip(s.At), key) }

// Label is a label of a service.
type Label struct {
	Name, Value string
	At          []string
}

// harmlessLabels are those outside traefik.http that guard nothing, also in Traefik 1.
const harmlessLabels = `enable docker swarm tcp udp tls.stores constraint-label constraint tags port backend weight
	frontend.rule frontend.priority frontend.passhostheader`

// Routes returns the routes of all services. It reports false if no router has a hostname, so that Traefik has to stay.
func Routes(im *Project) (routes []*Route, isReplaced bool) {
	for _, s := range im.Services {
		im.readLabels(s)
	}
	if !slices.ContainsFunc(im.Services, im.hasHostRule) {
		return nil, false
	}
	var all []*candidate
	hasProxy := false
	for _, s := range im.Services {
		if s.Proxy == nil {
			continue
		}
		hasProxy = true
		im.Note(s.At, "it is left out, as every node serves the routes on ports 80 and 443; "+
			"`orch route settings` has what its own settings say")
		all = append(all, im.candidates(im.readProxy(s))...)
	}
	if !hasProxy { // the labels are for a Traefik that runs outside the project
		all = im.candidates(&proxy{Container: &Container{}})
	}
	im.cookies = map[string]*Service{}
	for _, c := range im.choose(all) {
		r := &Route{Service: c.target, Port: c.port, At: c.at, Call: func() *Call { return im.route(c) }}
		if a := c.authServer; a != nil {
			r.AuthService, r.AuthPort = a.service, int(a.spec.Port)
		}
		routes = append(routes, r)
	}
	return routes, true
}

// hasHostRule reports whether a service has a router for a hostname. Traefik's own, as for its dashboard, don't count.
func (im *Project) hasHostRule(s *Service) bool {
	if s.Proxy != nil {
		return false
	}
	return slices.ContainsFunc(s.settings.get("http.routers").all(), func(router *setting) bool {
		return strings.Contains(strings.ToLower(im.current(router.get("rule").text())), "host(")
	})
}

func (im *Project) readLabels(s *Service) {
	s.settings = &setting{}
	for _, l := range s.Labels {
		name := im.current(l.Name)
		if key, ok := strings.CutPrefix(strings.ToLower(name), "traefik."); ok {
			s.settings.set(name[len("traefik."):], l.Value, l.At)
			if !isAmong(key, harmlessLabels+" http.routers http.middlewares http.services") {
				s.unknown = cmp.Or(s.unknown, name)
			}
		}
	}
}

// whyIgnored says why a Traefik doesn't read a container's labels, or returns "" (pkg/provider/docker/config.go).
func (im *Project) whyIgnored(p *proxy, c *Service) string {
	enable := c.settings.get("enable")
	switch {
	case enable != nil && !im.isOn(enable):
		return "traefik.enable isn't true"
	case !p.hasKnownConfig():
		return "" // by default, Traefik serves all containers
	case p.provider == nil:
		return p.service.Name + " has no Docker provider"
	case enable == nil && !im.isExposedByDefault(p.provider):
		return p.service.Name + " serves only services with traefik.enable=true"
	}
	constraints := im.fixedValue(p.provider.get("constraints"))
	if constraints == "" {
		return ""
	}
	labels := map[string]string{"com.docker.compose.project": im.Name, "com.docker.compose.service": c.Name}
	for _, l := range c.Labels {
		labels[im.current(l.Name)] = im.current(l.Value)
	}
	if e, err := parser.ParseExpr(constraints); err == nil {
		if met, valid := meets(e, labels); met && valid {
			return ""
		}
	}
	return fmt.Sprintf("its labels don't meet the constraints of %s, %s", p.service.Name, constraints)
}
