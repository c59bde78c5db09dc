package spec

import (
	"cmp"

	"orch/engine/api"
)

func (v *validator) checkService(s *api.ServiceSpec) {
	v.checkName("service", s.Name, s.Origin)
	v.oneOf(s.Origin, "service", s.Name, "mode", s.Mode, "replicated", "global", "job")
	v.checkCount(s, "replicas", s.Replicas)
	v.checkCount(s, "completions", s.Job.GetCompletions())
	if (s.Mode == api.ModeJob) != (s.Job != nil) {
		v.problem(s.Origin, `service %q: mode "job" needs a job policy, and other modes can't have one`, s.Name)
	}
	if d := s.RescheduleAfter.AsDuration(); d < 0 {
		v.problem(s.Origin, "service %q: reschedule_after is %s, less than 0", s.Name, d)
	}
	if why := AtMostOneConflict(s); why != "" {
		v.problem(s.Origin, "service %q: %s", s.Name, why)
	}
	t := s.Task
	if t == nil {
		v.problem(s.Origin, "service %q: has no task", s.Name)
		return
	}
	v.oneOf(s.Origin, "service", s.Name, "runtime", t.Runtime, "docker", "process")
	if t.Runtime == api.RuntimeDocker && t.Image == "" {
		v.problem(s.Origin, "service %q: runtime \"docker\" needs an image", s.Name)
	}
	if t.Runtime == api.RuntimeProcess && len(t.Command)+len(t.Entrypoint) == 0 {
		v.problem(s.Origin, "service %q: runtime \"process\" needs a command", s.Name)
	}
	v.checkProgramNames(s)
	v.checkObjectsExist(s)
	v.checkPlacement(s)
	v.checkTaskBuild(s.Origin, s.Name, t)
	v.checkNear(s)
	v.checkAutoscale(s)
	v.checkRefresh(s)
	v.checkSidecars(s)
	v.checkRoles(s)
	v.checkDependencies(s)
	v.checkRolloutJobs(s, "before", s.GetUpdate().GetBefore())
	v.checkRolloutJobs(s, "after", s.GetUpdate().GetAfter())
	if s.GetJob().GetOnDemand() && s.Job.Schedule != "" {
		v.problem(s.Origin, "job %q has a schedule, but a rollout runs it: split it into two jobs", s.Name)
	}
}

func (v *validator) checkCount(s *api.ServiceSpec, what string, n int32) {
	switch {
	case n < 0:
		v.problem(s.Origin, "service %q: %s is %d, less than 0", s.Name, what, n)
	case n > MaxTasks:
		v.problem(s.Origin, "service %q: %s is %d, more than the %d that one service may have",
			s.Name, what, n, MaxTasks)
	}
}

// checkObjectsExist reports the networks, volumes, secrets and configs of a service that the stack doesn't declare.
func (v *validator) checkObjectsExist(s *api.ServiceSpec) {
	t := s.Task
	for _, n := range t.Networks {
		if Find(v.spec.Networks, n) == nil {
			v.problem(s.Origin, "service %q: network %q is not in the stack", s.Name, n)
		}
	}
	for _, m := range t.Mounts {
		if m.Type == api.MountVolume && Find(v.spec.Volumes, m.Source) == nil {
			v.problem(cmp.Or(m.Origin, s.Origin), "service %q: volume %q is not in the stack", s.Name, m.Source)
		}
	}
	for _, r := range t.Secrets {
		if Find(v.spec.Secrets, r.Name) == nil {
			v.problem(s.Origin, "service %q: secret %q is not in the stack", s.Name, r.Name)
		}
	}
	for _, r := range t.Configs {
		if Find(v.spec.Configs, r.Name) == nil {
			v.problem(s.Origin, "service %q: config %q is not in the stack", s.Name, r.Name)
		}
	}
}

func (v *validator) checkPlacement(s *api.ServiceSpec) {
	for _, constraint := range s.Placement.GetConstraints() {
		if _, err := ParseConstraint(constraint); err != nil {
			v.problem(s.Origin, "service %q: %v", s.Name, err)
		}
	}
	for _, key := range s.Placement.GetSpread() {
		if !isNodeKey(key) {
			v.problem(s.Origin, "service %q: spread %q is not a node key such as node.labels.zone", s.Name, key)
		}
	}
}

func (v *validator) checkDependencies(s *api.ServiceSpec) {
	for _, d := range s.DependsOn {
		origin := cmp.Or(d.Origin, s.Origin)
		needed := v.services[d.Service]
		if !IsInOtherStack(d.Service) { // only the cluster knows the services of other stacks
			switch {
			case needed == nil:
				v.problem(origin, "service %q depends on %q, which is not in the stack", s.Name, d.Service)
			case d.Condition == api.ConditionDone && needed.Mode != api.ModeJob:
				v.problem(origin, "service %q waits until %q is done, but that is not a job", s.Name, d.Service)
			case LacksRole(needed, d.Role) != "":
				v.problem(origin, "service %q waits for a role, but %s", s.Name, LacksRole(needed, d.Role))
			}
		}
		if d.Role != "" && d.Condition != api.ConditionReady {
			v.problem(origin, "service %q can only wait for a role with ready()", s.Name)
		}
		// OnDemand marks a job that only runs when a rollout asks for it. needed is nil if the stack lacks the service.
		if needed.GetJob().GetOnDemand() {
			v.problem(origin, "service %q waits for job %q, which runs only when a rollout "+
				"runs it: a rollout's own jobs need no depends_on", s.Name, d.Service)
		}
		v.oneOf(origin, "service", s.Name, "condition", d.Condition, "started", "ready", "done")
	}
}

// checkRolloutJobs checks the jobs that a rollout of s runs.
func (v *validator) checkRolloutJobs(s *api.ServiceSpec, when string, names []string) {
	for _, name := range names {
		switch j, ok := v.services[name]; {
		case !ok:
			v.problem(cmp.Or(s.Update.Origin, s.Origin),
				"service %q: its rollout runs job %q (%s), which is not in the stack: put it into jobs",
				s.Name, name, when)
		case j.Mode != api.ModeJob:
			v.problem(cmp.Or(s.Update.Origin, s.Origin), "service %q: its rollout runs %q (%s), which is not a job",
				s.Name, name, when)
		}
	}
}
