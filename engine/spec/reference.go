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

// IsInOtherStack reports whether a service's or network's name refers to another stack.
func IsInOtherStack(name string) bool { return strings.Contains(name, "/") }

// Reference is a use of another service.
type Reference struct {
	Service   string // that uses it: a name in its stack
	To        string // a name in the stack, or STACK/SERVICE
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
		all = append(all, referencesOf(s, svc)...)
	}
	return slices.DeleteFunc(all, func(r Reference) bool { return !IsInOtherStack(r.To) })
}

// Dependencies returns the names of the services that a stack's services wait for, or whose addresses they use.
func Dependencies(s *api.StackSpec) map[string]bool {
	names := map[string]bool{}
	for _, svc := range s.Services {
		for _, r := range referencesOf(s, svc) {
			names[r.To] = true
		}
	}
	return names
}

func referencesOf(stack *api.StackSpec, svc *api.ServiceSpec) (all []Reference) {
	add := func(r Reference) {
		r.Service = svc.Name
		if !slices.ContainsFunc(all, r.isSameUse) {
			all = append(all, r)
		}
	}
	addAddressesIn := func(text, origin string) {
		for _, u := range api.Urls(text) {
			add(Reference{To: u.Service, Port: uint32(u.Port), Origin: origin})
		}
	}
	addAddressesInEnv := func(env map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(env)) {
			addAddressesIn(env[name], svc.Origin)
		}
	}
	for _, d := range svc.DependsOn {
		add(Reference{To: d.Service, Condition: d.Condition, Role: d.Role, Origin: cmp.Or(d.Origin, svc.Origin)})
	}
	for _, r := range svc.Routes {
		if auth := r.ForwardAuth; auth != nil {
			add(Reference{To: auth.Service, Port: auth.Port, Auth: true, Origin: cmp.Or(r.Origin, svc.Origin)})
		}
	}
	addAddressesInEnv(svc.GetTask().GetEnv())
	for _, sidecar := range svc.GetTask().GetSidecars() {
		addAddressesInEnv(sidecar.Task.GetEnv())
	}
	for _, ref := range svc.GetTask().GetConfigs() {
		if c := Find(stack.Configs, ref.Name); c != nil {
			addAddressesIn(string(c.Content), cmp.Or(c.Origin, svc.Origin))
		}
	}
	return all
}

// isSameUse reports whether two references differ at most in where they are written.
func (r Reference) isSameUse(other Reference) bool {
	other.Origin = r.Origin
	return r == other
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

// checkReferences checks the names by which the stack refers to services of others.
func (v *validator) checkReferences() {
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

func (v *validator) checkComposeProjects() {
	for _, s := range v.spec.Services {
		if s.ComposeProject != "" && !IsComposeProject(s.ComposeProject) {
			v.problem(s.Origin, "service %q: compose_project %q: use 1 to 63 of a-z, 0-9, _ and -, starting with a "+
				"letter or digit", s.Name, s.ComposeProject)
		}
	}
}

// checkNetworks checks the networks of the stack. For another stack's network, it only checks the name and that it is
// external, so `shared` is accepted there.
func (v *validator) checkNetworks() {
	for _, n := range v.spec.Networks {
		origin := cmp.Or(n.Origin, v.spec.Origin)
		switch why := subnetProblem(n.Subnet); {
		case IsInOtherStack(n.Name):
			v.checkOtherStacksNetwork(n, origin)
		case n.External && n.Shared:
			v.problem(origin, "network %q is external: only a network that the stack declares can be shared", n.Name)
		case !n.External && why != "":
			v.problem(origin, "network %q: %s", n.Name, why)
		}
	}
}

func (v *validator) checkOtherStacksNetwork(n *api.NetworkSpec, origin string) {
	stack, name := SplitServiceID(n.Name)
	switch {
	case !n.External:
		v.problem(origin, "network %q belongs to another stack: add external = True", n.Name)
	case !validName.MatchString(stack) || name == "" || strings.Contains(name, "/"):
		v.problem(origin, "network %q is not of the form STACK/NETWORK", n.Name)
	case stack == v.spec.Name:
		v.problem(origin, "network %q belongs to this stack: use network(%q), without external", n.Name, name)
	}
}

// ServiceID returns the id of a service, which is unique in the cluster: "tick/influxdb". A service
// of another stack is referred to by its id, which is returned as it is.
func ServiceID(stack, service string) string {
	if IsInOtherStack(service) {
		return service
	}
	return stack + "/" + service
}

// SplitServiceID is the inverse of ServiceID.
func SplitServiceID(id string) (stack, service string) {
	stack, service, _ = strings.Cut(id, "/")
	return stack, service
}
