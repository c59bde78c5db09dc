package simulate

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// StandIns makes up the stacks that the given ones refer to and that are not among them. They have the networks that
// are joined, and services and jobs that always work. They are sorted by name.
func StandIns(given ...*api.StackSpec) (all []*api.StackSpec) {
	referred := referredStacks{}
	for _, s := range given {
		for _, n := range s.Networks {
			if spec.IsInOtherStack(n.Name) {
				referred.addNetwork(n.Name)
			}
		}
		for _, r := range spec.References(s) {
			referred.addService(r)
		}
	}
	for _, s := range given {
		delete(referred, s.Name)
	}
	for _, name := range sortedKeys(referred) {
		all = append(all, referred[name])
	}
	return all
}

// referredStacks has a stand-in for each stack that is referred to, by name.
type referredStacks map[string]*api.StackSpec

func (stacks referredStacks) ensure(name string) *api.StackSpec {
	if stacks[name] == nil {
		stacks[name] = &api.StackSpec{Name: name}
	}
	return stacks[name]
}

// addNetwork declares the shared network "STACK/NAME".
func (stacks referredStacks) addNetwork(id string) {
	stack, name := spec.SplitServiceID(id)
	s := stacks.ensure(stack)
	if !slices.ContainsFunc(s.Networks, func(n *api.NetworkSpec) bool { return n.Name == name }) {
		s.Networks = append(s.Networks, &api.NetworkSpec{Name: name, Shared: true})
	}
}

// addService declares the service that a reference names, and makes it fit the reference's condition and role.
func (stacks referredStacks) addService(r spec.Reference) {
	stack, name := spec.SplitServiceID(r.To)
	s := stacks.ensure(stack)
	i := slices.IndexFunc(s.Services, func(svc *api.ServiceSpec) bool { return svc.Name == name })
	if i < 0 {
		i = len(s.Services)
		s.Services = append(s.Services, &api.ServiceSpec{
			Name: name, Mode: api.ModeReplicated, Replicas: 1,
			Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"stand-in"}},
		})
	}
	svc := s.Services[i]
	if r.Condition == api.ConditionDone { // only a job is ever done
		svc.Mode = api.ModeJob
		svc.Replicas = 0
		svc.Job = &api.JobPolicy{Completions: 1, Parallelism: 1}
	}
	if r.Role != "" && spec.FindRole(svc.Task, r.Role) == nil {
		check := &api.HealthCheck{Type: api.HealthCmd, Command: []string{"stand-in"}}
		svc.Task.Roles = append(svc.Task.Roles, &api.Role{Name: r.Role, Check: check})
	}
}
