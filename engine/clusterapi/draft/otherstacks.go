package draft

import (
	"errors"
	"fmt"
	"maps"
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

// declaredBy returns what the stacks of a cluster declare once a stack has changed to next; nil: once it
// is removed.
func declaredBy(v state.View, stack string, next *api.StackSpec) declarations {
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

// lacks returns why a reference of a stack doesn't work and what to do about it, or "" if it works.
func (all declarations) lacks(from string, r spec.Reference) string {
	stack, name := spec.SplitServiceID(r.To)
	to := all.services[r.To]
	isJob := to.GetMode() == api.ModeJob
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
	case r.Condition != "" && to.GetJob().GetOnDemand():
		return "it is a job that runs only when a rollout runs it"
	case r.Condition == "" && isJob:
		return "a job has no address"
	case isJob:
		return ""
	case r.Auth:
		return all.private(r)
	}
	return all.apart(spec.ServiceID(from, r.Service), r)
}

// private returns why other stacks can't use a service for forward_auth, or "" if they can. Nodes reach every declared
// port, and show its responses to clients. So the service's own stack must have opened it to others.
func (all declarations) private(r spec.Reference) string {
	to := all.services[r.To]
	isOpen := func(route *api.RouteSpec) bool {
		return route.Port == r.Port && route.Path == "/" && spec.SeesRequests(route) && len(route.Allow) == 0 &&
			route.Auth == "" && route.ClientCa == "" && route.ForwardAuth == nil
	}
	switch {
	case !slices.Contains(spec.StreamPorts(to), r.Port):
		return fmt.Sprintf("nodes can only connect to declared ports: give %q ports = [%d]", r.To, r.Port)
	case slices.ContainsFunc(to.Routes, isOpen), slices.ContainsFunc(all.joins(r.To), all.shared):
		return ""
	}
	return `it is private to its stack: add network("NAME", shared = True) to its networks, or give it a route ` +
		`for the path "/" that is open to everybody`
}

// apart returns why a service can't reach one of another stack, or "" if it can. Containers reach each
// other on a network that both are on, and processes on the networks of their stack. A process reaches
// the ports that the other declares, if that is a process, too, or on a shared network.
func (all declarations) apart(from string, r spec.Reference) string {
	a, b := all.services[from].GetTask(), all.services[r.To]
	here, there := all.joins(from), all.joins(r.To)
	container := a.GetRuntime() == api.RuntimeDocker
	port := func(p *api.PortSpec) bool { return p.Target == r.Port }
	declared := r.Port == 0 || slices.ContainsFunc(b.Ports, port)
	if (!container || b.Task.GetRuntime() != api.RuntimeDocker) && !declared {
		return fmt.Sprintf("processes can only connect to and from declared ports: give %q ports = [%d]",
			r.To, r.Port)
	}
	if !container && b.Task.GetRuntime() != api.RuntimeDocker {
		return ""
	}
	for _, id := range there {
		if !container && all.shared(id) || slices.Contains(here, id) {
			return ""
		}
	}
	stack, _ := spec.SplitServiceID(r.To)
	if i := slices.IndexFunc(there, all.shared); i >= 0 {
		return fmt.Sprintf("no network connects them: add network(%q, external = True) to the networks of %q",
			there[i], r.Service)
	}
	return fmt.Sprintf("it is on no shared network: add network(\"NAME\", shared = True) to its networks in stack %q, "+
		"and network(\"%s/NAME\", external = True) to those of %q", stack, stack, r.Service)
}

// joins returns the ids of the networks on which other services find a service by its name.
func (all declarations) joins(id string) (networks []string) {
	stack, _ := spec.SplitServiceID(id)
	task := all.services[id].GetTask()
	for _, n := range all.stacks[stack].GetNetworks() {
		elsewhere := spec.Elsewhere(n.Name)
		switch joined := slices.Contains(task.GetNetworks(), n.Name); {
		case n.External && !elsewhere: // a network of Docker, which has no names of services
		case joined, task.GetRuntime() == api.RuntimeProcess && !elsewhere:
			networks = append(networks, state.NetworkID(stack, n.Name))
		}
	}
	return networks
}

// shared reports whether the network with an id can be joined by all stacks.
func (all declarations) shared(id string) bool {
	stack, name := spec.SplitServiceID(id)
	return slices.ContainsFunc(all.stacks[stack].GetNetworks(), func(n *api.NetworkSpec) bool {
		return n.Name == name && n.Shared
	})
}

// cycle returns services that wait for one another, from a stack through others back to it, or nil.
func (all declarations) cycle(stack string) []string {
	var path []string
	seen := map[string]bool{}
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
		seen[id], path = true, append(path, id)
		of, _ := spec.SplitServiceID(id)
		for _, d := range svc.DependsOn {
			if visit(spec.ServiceID(of, d.Service)) {
				return true
			}
		}
		for _, job := range svc.GetUpdate().GetBefore() {
			if visit(spec.ServiceID(of, job)) {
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

// networksJoin refuses a stack that joins a network of another stack that isn't shared, or that takes
// one away that other stacks use.
func networksJoin(v state.View, stack *api.StackSpec) error {
	if used := v.StillUsed(stack.Name, stack.Networks); used != "" {
		return refusal(Blocked, fmt.Errorf(
			"%s, and stack %q would no longer share it: %s", used, stack.Name, state.LeaveFirst))
	}
	var problems []error
	for _, n := range stack.Networks {
		if !spec.Elsewhere(n.Name) {
			continue
		}
		if why := v.JoinProblem(n); why != "" {
			problems = append(problems, spec.Problem{Origin: n.Origin, Text: fmt.Sprintf(
				"network %q can't be joined: %s", n.Name, why)})
		}
	}
	return refusal(Invalid, errors.Join(problems...))
}

// unmet returns the references of a stack to services of other stacks that don't work: the service
// doesn't exist, or can't be reached, or waits for the stack itself.
func unmet(v state.View, stack *api.StackSpec) (problems []error) {
	refs := spec.References(stack)
	if len(refs) == 0 {
		return nil
	}
	all, seen := declaredBy(v, stack.Name, stack), map[[2]string]bool{}
	for _, r := range refs {
		pair := [2]string{r.Service, r.To}
		if why := all.lacks(stack.Name, r); why != "" && !seen[pair] {
			seen[pair] = true
			problems = append(problems, spec.Problem{Origin: r.Origin, Text: fmt.Sprintf(
				"service %q refers to %q: %s", r.Service, r.To, why)})
		}
	}
	if loop := all.cycle(stack.Name); loop != nil {
		problems = append(problems, spec.Problem{Origin: stack.Origin, Text: fmt.Sprintf(
			"services wait for one another: %s", strings.Join(loop, " -> "))})
	}
	return problems
}

// broken returns the services of other stacks that refer to a stack's services in a way that works now,
// and won't with next (nil: the stack is removed), each with what it refers to.
func broken(v state.View, stack string, next *api.StackSpec) (all []string) {
	st := v.Stack(stack)
	if st == nil || st.Removed {
		return nil
	}
	now := declaredBy(v, stack, Effective(v, st))
	then := declaredBy(v, stack, next)
	for _, name := range slices.Sorted(maps.Keys(then.stacks)) {
		if name == stack {
			continue
		}
		for _, r := range spec.References(then.stacks[name]) {
			of, _ := spec.SplitServiceID(r.To)
			if of != stack || now.lacks(name, r) != "" || then.lacks(name, r) == "" {
				continue
			}
			text := fmt.Sprintf("%s refers to %s", spec.ServiceID(name, r.Service), r.To)
			if then.services[r.To] != nil {
				text += " and could no longer reach it"
			}
			if !slices.Contains(all, text) {
				all = append(all, text)
			}
		}
	}
	return all
}

// references checks what a draft and the other stacks have of each other. A playbook is refused if it
// lacks something; an operator may still scale, restart or roll back a service that does.
func (d *Draft) references(v state.View) error {
	lacking := unmet(v, d.Release.Spec)
	if len(lacking) > 0 && d.bundle != nil {
		return refusal(Invalid, errors.Join(lacking...))
	}
	for _, err := range lacking {
		d.Warnings = append(d.Warnings, err.Error())
	}
	d.Broken = broken(v, d.Release.Stack, d.Release.Spec)
	return nil
}

// intact returns an error if a change would break references of other stacks.
func intact(broken []string) error {
	if len(broken) == 0 {
		return nil
	}
	return refusal(Blocked, fmt.Errorf(
		"nothing was changed: %s; remove the reference from its playbook first, or use --force",
		strings.Join(broken, "; ")))
}

// CheckRemoval returns an error if the removal of a stack would break references of other stacks.
func CheckRemoval(v state.View, stack string) error { return intact(broken(v, stack, nil)) }
