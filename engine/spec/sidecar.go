package spec

import (
	"cmp"
	"slices"
	"strconv"

	"orch/engine/api"
)

// Reserved returns the CPUs, in thousandths, and the bytes of memory that a task reserves with its sidecars.
func Reserved(t *api.TaskSpec) (cpusMilli, memory int64) {
	cpusMilli, memory = t.GetResources().GetCpusMilli(), t.GetResources().GetMemory()
	for _, s := range t.GetSidecars() {
		cpusMilli += s.Task.GetResources().GetCpusMilli()
		memory += s.Task.GetResources().GetMemory()
	}
	return cpusMilli, memory
}

// MemoryLimit returns the most bytes of memory that a task may use with its sidecars, or 0 if any of them has no limit.
func MemoryLimit(t *api.TaskSpec) (total uint64) {
	for _, part := range append(sidecarTasks(t), t) {
		limit := part.GetResources().GetMemoryLimit()
		if limit <= 0 {
			return 0
		}
		total += uint64(limit)
	}
	return total
}

// GPUs returns how many GPUs a task reserves, with its sidecars, and whether it needs a node that has any: with "all",
// it shares them with others.
func GPUs(t *api.TaskSpec) (reserved int, needsGPU bool) {
	add := func(gpus string) {
		if gpus != "" {
			n, _ := strconv.Atoi(gpus) // "all": none of its own
			reserved += n
			needsGPU = true
		}
	}
	add(t.GetGpus())
	for _, s := range t.GetSidecars() {
		add(s.Task.GetGpus())
	}
	return reserved, needsGPU
}

func sidecarTasks(t *api.TaskSpec) (all []*api.TaskSpec) {
	for _, s := range t.GetSidecars() {
		all = append(all, s.Task)
	}
	return all
}

// Programs returns a stack in which each sidecar is a service of its own, "web/proxy", after its task's service. It
// shares the tasks with s, so their images can be set through it.
func Programs(s *api.StackSpec) *api.StackSpec {
	all := &api.StackSpec{Name: s.GetName()}
	for _, svc := range s.GetServices() {
		all.Services = append(all.Services, svc)
		for _, side := range svc.Task.GetSidecars() {
			all.Services = append(all.Services, &api.ServiceSpec{
				Name: svc.Name + "/" + side.Name, Task: side.Task, Placement: svc.Placement,
				Refresh: svc.Refresh, Job: svc.Job,
			})
		}
	}
	return all
}

// checkSidecars checks the sidecars of a service's tasks.
func (v *validator) checkSidecars(s *api.ServiceSpec) {
	seen := map[string]bool{}
	for _, side := range s.Task.GetSidecars() {
		origin := cmp.Or(side.Origin, s.Origin)
		v.checkName("sidecar", side.Name, origin)
		if seen[side.Name] {
			v.problem(origin, "service %q: sidecar %q is declared twice", s.Name, side.Name)
		}
		seen[side.Name] = true
		v.oneOf(origin, "sidecar", side.Name, "start", side.Start, "before", "after")
		v.oneOf(origin, "sidecar", side.Name, "restart", side.Restart, "alone", "task")
		t := side.Task
		v.checkTaskBuild(origin, s.Name+"/"+side.Name, t)
		switch {
		case t.GetRuntime() != s.Task.Runtime:
			v.problem(origin, "service %q: sidecar %q has runtime %q, but its task has %q",
				s.Name, side.Name, t.GetRuntime(), s.Task.Runtime)
		case t.Runtime == api.RuntimeDocker && t.Image == "":
			v.problem(origin, "service %q: sidecar %q needs an image, as its task runs in a container",
				s.Name, side.Name)
		case t.Runtime == api.RuntimeProcess && len(t.Command)+len(t.Entrypoint) == 0:
			v.problem(origin, "service %q: sidecar %q needs a command, as its task is a process", s.Name, side.Name)
		case len(t.Sidecars) > 0:
			v.problem(origin, "service %q: sidecar %q has sidecars of its own", s.Name, side.Name)
		}
	}
}

// checkProgramNames refuses a secret in the name of a process's program: nodes store the errors that quote it.
func (v *validator) checkProgramNames(s *api.ServiceSpec) {
	if s.Task.Runtime != api.RuntimeProcess {
		return
	}
	for _, t := range append(sidecarTasks(s.Task), s.Task) {
		if argv := slices.Concat(t.GetEntrypoint(), t.GetCommand()); len(argv) > 0 && api.HasSecret(argv[0]) {
			v.problem(s.Origin, "service %q: the name of a program can't contain a secret; its arguments can", s.Name)
		}
	}
}
