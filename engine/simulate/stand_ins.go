package simulate

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
)

// StandIns returns the stacks that others refer to and that are not among them: with the networks that
// they join, and with services and jobs that always work. They are sorted by name.
func StandIns(others ...*api.StackSpec) (all []*api.StackSpec) {
	stack := func(id string) (s *api.StackSpec, name string) {
		of, name := spec.SplitServiceID(id)
		is := func(s *api.StackSpec) bool { return s.Name == of }
		if slices.ContainsFunc(others, is) {
			return nil, name
		}
		i := slices.IndexFunc(all, is)
		if i < 0 {
			i = len(all)
			all = append(all, &api.StackSpec{Name: of})
		}
		return all[i], name
	}
	for _, o := range others {
		for _, n := range o.Networks {
			if !spec.Elsewhere(n.Name) {
				continue
			}
			s, name := stack(n.Name)
			if s != nil && !slices.ContainsFunc(s.Networks, func(o *api.NetworkSpec) bool { return o.Name == name }) {
				s.Networks = append(s.Networks, &api.NetworkSpec{Name: name, Shared: true})
			}
		}
		for _, r := range spec.References(o) {
			s, name := stack(r.To)
			if s == nil {
				continue
			}
			i := slices.IndexFunc(s.Services, func(o *api.ServiceSpec) bool { return o.Name == name })
			if i < 0 {
				i = len(s.Services)
				s.Services = append(s.Services, &api.ServiceSpec{
					Name: name, Mode: api.ModeReplicated, Replicas: 1,
					Task: &api.TaskSpec{Runtime: api.RuntimeProcess, Command: []string{"stand-in"}},
				})
			}
			if svc := s.Services[i]; r.Condition == api.ConditionDone {
				svc.Mode, svc.Replicas, svc.Job = api.ModeJob, 0, &api.JobPolicy{Completions: 1, Parallelism: 1}
			}
			if task := s.Services[i].Task; r.Role != "" && spec.FindRole(task, r.Role) == nil {
				check := &api.HealthCheck{Type: api.HealthCmd, Command: []string{"stand-in"}}
				task.Roles = append(task.Roles, &api.Role{Name: r.Role, Check: check})
			}
		}
	}
	slices.SortFunc(all, func(a, b *api.StackSpec) int { return strings.Compare(a.Name, b.Name) })
	return all
}
