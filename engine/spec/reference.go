package spec

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
)

// A name with a slash refers to what another stack declares: STACK/SERVICE or STACK/NETWORK. Names
// in a stack never have one.

// Elsewhere reports whether a service's or network's name refers to another stack.
func Elsewhere(name string) bool { return strings.Contains(name, "/") }

// Reference is a use of another stack's service.
type Reference struct {
	Service   string // that uses it: a name in its stack
	To        string // STACK/SERVICE
	Condition string // that the service waits for; "": it reads the address of To
	Role      string // that it waits for, with Condition
	Port      uint32 // whose address it reads; 0: only the host's name
	Auth      bool   // instead, nodes connect to the port for the forward_auth of a route
	Origin    string
}

// References returns the uses of other stacks' services in a stack, by service, each once: those in
// depends_on, then those in its routes, its environment and its configs.
func References(s *api.StackSpec) []Reference {
	var all []Reference
	for _, svc := range s.GetServices() {
		first := len(all)
		add := func(r Reference) {
			same := func(o Reference) bool {
				return o.To == r.To && o.Condition == r.Condition && o.Role == r.Role && o.Port == r.Port &&
					o.Auth == r.Auth
			}
			if Elsewhere(r.To) && !slices.ContainsFunc(all[first:], same) {
				r.Service = svc.Name
				all = append(all, r)
			}
		}
		for _, d := range svc.DependsOn {
			add(Reference{To: d.Service, Condition: d.Condition, Role: d.Role, Origin: cmp.Or(d.Origin, svc.Origin)})
		}
		for _, r := range svc.Routes {
			if a := r.ForwardAuth; a != nil {
				add(Reference{To: a.Service, Port: a.Port, Auth: true, Origin: cmp.Or(r.Origin, svc.Origin)})
			}
		}
		read := func(text, origin string) {
			for _, u := range api.Urls(text) {
				add(Reference{To: u.Service, Port: uint32(u.Port), Origin: origin})
			}
		}
		env := svc.GetTask().GetEnv()
		for _, name := range slices.Sorted(maps.Keys(env)) {
			read(env[name], svc.Origin)
		}
		for _, ref := range svc.GetTask().GetConfigs() {
			if c := Find(s.Configs, ref.Name); c != nil {
				read(string(c.Content), cmp.Or(c.Origin, svc.Origin))
			}
		}
	}
	return all
}

// ReferredTo returns the ids of the services of other stacks that a stack uses, sorted.
func ReferredTo(s *api.StackSpec) []string {
	var all []string
	for _, r := range References(s) {
		all = append(all, r.To)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// references checks the names by which the stack refers to services of others.
func (v *validator) references() {
	for _, r := range References(v.spec) {
		stack, name := SplitServiceID(r.To)
		switch {
		case !validName.MatchString(stack) || !validName.MatchString(name):
			v.problem(r.Origin, "service %q refers to %q, which is not of the form STACK/SERVICE", r.Service, r.To)
		case stack == v.spec.Name:
			v.problem(r.Origin, "service %q refers to %q as if it were in another stack: use the service itself",
				r.Service, r.To)
		}
	}
}

// networks checks the networks of the stack, and how it refers to those of others.
func (v *validator) networks() {
	for _, s := range v.spec.Services {
		if s.ComposeProject != "" && !IsComposeProject(s.ComposeProject) {
			v.problem(s.Origin, "service %q: compose_project %q: use 1 to 63 of a-z, 0-9, _ and -, starting with a "+
				"letter or digit", s.Name, s.ComposeProject)
		}
	}
	for _, n := range v.spec.Networks {
		origin := cmp.Or(n.Origin, v.spec.Origin)
		stack, name := SplitServiceID(n.Name)
		switch why := subnetProblem(n.Subnet); {
		case !Elsewhere(n.Name) && n.External && n.Shared:
			v.problem(origin, "network %q is external: only a network that the stack declares can be shared", n.Name)
		case !Elsewhere(n.Name) && why != "" && !n.External:
			v.problem(origin, "network %q: %s", n.Name, why)
		case !Elsewhere(n.Name):
		case !n.External:
			v.problem(origin, "network %q belongs to another stack: add external = True", n.Name)
		case !validName.MatchString(stack) || name == "" || Elsewhere(name):
			v.problem(origin, "network %q is not of the form STACK/NETWORK", n.Name)
		case stack == v.spec.Name:
			v.problem(origin, "network %q belongs to this stack: use network(%q), without external", n.Name, name)
		}
	}
}
