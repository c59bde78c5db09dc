package schedule

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Together is the tasks that have to run on the node of a request. The first of them that is placed chooses for all.
type Together struct {
	ID       string             // the same in all of their requests; empty: only Beside counts
	Services []*api.ServiceSpec // that of the request, too
	Slots    []int              // of each service
	Beside   []*api.ServiceSpec // global services whose nodes are preferred
}

// isSingle reports whether a request depends on those before it, or may need several tries.
func (r Request) isSingle() bool { return r.Loose || r.Together != nil }

// one places a single request.
func (p *placer) one(r Request) (out Decision) {
	try := func(r Request, more ...filter) bool {
		decisions := make([]Decision, 1)
		p.group([]Request{r}, decisions, more...)
		out = decisions[0]
		return out.Node != ""
	}
	with := r.Together
	if with == nil {
		with = &Together{}
	}
	if node := p.joined[with.ID]; node != "" && (r.Pin == "" || r.Loose) {
		r.Pin, r.PinWhy, r.Loose = node, phrase.ItsGroup, false
	}
	suits := with.constraints(r)
	switch {
	case r.IsTied():
		try(r)
	case r.Pin != "" && !p.hasHostFault(r, r.Pin) && try(r, suits):
	default:
		if r.Pin, r.PinWhy = "", nil; r.Together == nil || !try(r, suits, p.roomFor(with)) {
			try(r, suits)
		}
	}
	if out.Node != "" && with.ID != "" && p.joined[with.ID] == "" {
		p.joined[with.ID] = out.Node
	}
	return out
}

// constraints returns a filter for the constraints and platforms of the other services.
func (g *Together) constraints(r Request) filter {
	return func(c *candidate) *api.Phrase {
		for _, svc := range g.Services {
			if text := spec.Fails(svc, c.Node); text != "" && svc.Name != r.Service.Name {
				return phrase.FailsForGroup(text, svc.Name)
			}
			if why := platformFilter(svc.Task)(c); why != nil && svc.Name != r.Service.Name {
				return why
			}
		}
		return nil
	}
}

// roomFor returns a filter for the nodes that are preferred, as all of the tasks could start there. Jobs seldom run at
// once, so only the largest one counts.
func (p *placer) roomFor(g *Together) filter {
	var sum, job api.Resources
	all := &api.TaskSpec{Resources: &sum}
	var filters []filter
	for i, svc := range g.Services {
		cpus, memory := spec.Reserved(svc.Task)
		if svc.Mode == api.ModeJob {
			job.CpusMilli, job.Memory = max(job.CpusMilli, cpus), max(job.Memory, memory)
		} else {
			sum.CpusMilli, sum.Memory = sum.CpusMilli+cpus*int64(g.Slots[i]), sum.Memory+memory*int64(g.Slots[i])
		}
		all.HostPorts = append(all.HostPorts, svc.Task.GetHostPorts()...)
		filters = append(filters, runtimeFilter(svc.Task.GetRuntime()), resourceFilter(Request{Spec: svc.Task}))
	}
	sum.CpusMilli, sum.Memory = sum.CpusMilli+job.CpusMilli, sum.Memory+job.Memory
	filters = append(filters, resourceFilter(Request{Spec: all}), portFilter(Request{Spec: all}))
	return func(c *candidate) *api.Phrase {
		for _, svc := range g.Beside {
			if text := spec.Fails(svc, c.Node); text != "" {
				return phrase.FailsForGroup(text, svc.Name)
			}
			if why := platformFilter(svc.Task)(c); why != nil {
				return why
			}
		}
		p.measure(c)
		return explain(filters, c)
	}
}
