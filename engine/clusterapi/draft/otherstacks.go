package draft

import (
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/spelling"
)

// declarations is what the stacks of a cluster declare.
type declarations struct {
	stacks   map[string]*api.StackSpec
	services map[string]*api.ServiceSpec // by id
}

// declarationsAfter returns what the stacks of a cluster declare once a stack has changed to next; nil: once it
// is removed.
func declarationsAfter(v state.View, stack string, next *api.StackSpec) declarations {
	all := declarations{map[string]*api.StackSpec{}, map[string]*api.ServiceSpec{}}
	add := func(s *api.StackSpec) {
		if s == nil {
			return
		}
		all.stacks[s.Name] = s
		for _, svc := range s.Services {
			all.services[spec.ServiceID(s.Name, svc.Name)] = svc
		}
	}
	for _, st := range v.Stacks() {
		if st.Name != stack && !st.Removed {
			add(Effective(v, st))
		}
	}
	add(next)
	return all
}

// problemWith returns why a reference of a stack doesn't work and what to do about it, or "" if it works.
func (all declarations) problemWith(from string, r spec.Reference) string {
	stack, name := spec.SplitServiceID(r.To)
	to := all.services[r.To]
	isJob := to.GetMode() == api.ModeJob
	waitsForIt := r.Condition != "" // otherwise, the service or its forward_auth uses the address
	switch {
	case all.stacks[stack] == nil:
		return fmt.Sprintf("there is no stack %q: deploy it first", stack)
	case to == nil:
		names := spec.Names(all.stacks[stack].Services)
		if near := spelling.Nearest(name, names); near != "" {
			return fmt.Sprintf("stack %q has no service %q; did you mean %q?", stack, name, near)
		}
		return fmt.Sprintf("stack %q has no service %q; it has %s", stack, name, strings.Join(names, ", "))
	case r.Condition == api.ConditionDone && !isJob:
		return "done() only applies to jobs, and it is a service: use ready()"
	case spec.LacksRole(to, r.Role) != "":
		return spec.LacksRole(to, r.Role)
	case waitsForIt && to.GetJob().GetOnDemand():
		return "it is a job that runs only when a rollout runs it"
	case !waitsForIt && isJob:
		return "a job has no address"
	case isJob: // waiting for a job needs no network
		return ""
	case r.Auth:
		return all.authProblem(r)
	}
	return all.networkProblem(spec.ServiceID(from, r.Service), r)
}

// authProblem returns why other stacks can't use a service for forward_auth, or "" if they can. Nodes reach every
// declared port, and show its responses to clients. So the service's own stack must have opened it to others.
func (all declarations) authProblem(r spec.Reference) string {
	to := all.services[r.To]
	isOpen := func(route *api.RouteSpec) bool { return route.Port == r.Port && isOpenToEverybody(route) }
	switch {
	case !slices.Contains(spec.StreamPorts(to), r.Port):
		return fmt.Sprintf("nodes can only connect to declared ports: give %q ports = [%d]", r.To, r.Port)
	case slices.ContainsFunc(to.Routes, isOpen), slices.ContainsFunc(all.networksOf(r.To), all.isShared):
		return ""
	}
	return `it is private to its stack: add network("NAME", shared = True) to its networks, or give it a route ` +
		`for the path "/" that is open to everybody`
}

// isOpenToEverybody reports whether a route passes on the requests of any client, for all paths.
func isOpenToEverybody(route *api.RouteSpec) bool {
	if route.Path != "/" || !spec.SeesRequests(route) {
		return false
	}
	needsLogin := route.Auth != "" || route.ClientCa != "" || route.ForwardAuth != nil
	return !needsLogin && len(route.Allow) == 0
}

// networkProblem returns why a service can't reach a service of another stack, or "" if it can. The rules are:
//   - If either of them is a process, the target has to declare the port.
//   - A process reaches any other process, and any container on a shared network.
//   - Otherwise, the two need a network in common (see networksOf).
func (all declarations) networkProblem(from string, r spec.Reference) string {
	target := all.services[r.To]
	fromProcess := all.services[from].GetTask().GetRuntime() != api.RuntimeDocker
	toProcess := target.Task.GetRuntime() != api.RuntimeDocker
	isThePort := func(p *api.PortSpec) bool { return p.Target == r.Port }
	// A reference has the port 0 if it names none, as a dependency does.
	isPortDeclared := r.Port == 0 || slices.ContainsFunc(target.Ports, isThePort)
	if (fromProcess || toProcess) && !isPortDeclared {
		return fmt.Sprintf("processes can only connect to and from declared ports: give %q ports = [%d]",
			r.To, r.Port)
	}
	if fromProcess && toProcess {
		return ""
	}
	ownNetworks, targetNetworks := all.networksOf(from), all.networksOf(r.To)
	for _, id := range targetNetworks {
		if slices.Contains(ownNetworks, id) || (fromProcess && all.isShared(id)) {
			return ""
		}
	}
	stack, _ := spec.SplitServiceID(r.To)
	if i := slices.IndexFunc(targetNetworks, all.isShared); i >= 0 {
		return fmt.Sprintf("no network connects them: add network(%q, external = True) to the networks of %q",
			targetNetworks[i], r.Service)
	}
	return fmt.Sprintf("it is on no shared network: add network(\"NAME\", shared = True) to its networks in stack %q, "+
		"and network(\"%s/NAME\", external = True) to those of %q", stack, stack, r.Service)
}

// networksOf returns the ids of the networks on which other services find a service by its name.
func (all declarations) networksOf(id string) (networks []string) {
	stack, _ := spec.SplitServiceID(id)
	task := all.services[id].GetTask()
	for _, n := range all.stacks[stack].GetNetworks() {
		if spec.IsDockerNetwork(n) {
			continue // a network of Docker has no names of services
		}
		// A process is on all networks that its stack creates.
		joinsImplicitly := task.GetRuntime() == api.RuntimeProcess && !spec.IsInOtherStack(n.Name)
		if joinsImplicitly || slices.Contains(task.GetNetworks(), n.Name) {
			networks = append(networks, state.NetworkID(stack, n.Name))
		}
	}
	return networks
}

// isShared reports whether the network with an id can be joined by all stacks.
func (all declarations) isShared(id string) bool {
	stack, name := spec.SplitServiceID(id)
	return slices.ContainsFunc(all.stacks[stack].GetNetworks(), func(n *api.NetworkSpec) bool {
		return n.Name == name && n.Shared
	})
}

// findCycle returns services that wait for one another, from a stack through others back to it, or nil.
func (all declarations) findCycle(stack string) []string {
	var path []string
	seen := map[string]bool{}
	// visit searches depth first. If it finds a cycle, it returns true and leaves that in path.
	var visit func(id string) bool
	visit = func(id string) bool {
		if i := slices.Index(path, id); i >= 0 {
			path = append(path[i:], id)
			return true
		}
		svc := all.services[id]
		if svc == nil || seen[id] {
			return false
		}
		seen[id] = true
		path = append(path, id)
		owner, _ := spec.SplitServiceID(id)
		for _, d := range svc.DependsOn {
			if visit(spec.ServiceID(owner, d.Service)) {
				return true
			}
		}
		for _, job := range svc.GetUpdate().GetBefore() {
			if visit(spec.ServiceID(owner, job)) {
				return true
			}
		}
		path = path[:len(path)-1]
		return false
	}
	for _, svc := range all.stacks[stack].GetServices() {
		if visit(spec.ServiceID(stack, svc.Name)) {
			return path
		}
	}
	return nil
}
