package schedule

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Together is the tasks that have to run on the node of a request. The first of them that is placed chooses for all.
type Together struct {
	ID       string             // the same in all of their requests; empty: only Globals counts
	Services []*api.ServiceSpec // including the request's own
	Slots    []int              // the number of slots of each of Services
	Globals  []*api.ServiceSpec // global services whose nodes are preferred
}

// placeOne places a single request. If it belongs to a group, it follows the group's node, or chooses it.
func (p *placer) placeOne(r Request) Decision {
	group := r.Together
	if group == nil {
		group = &Together{} // an empty group has no node and no constraints
	}
	chosen := p.groupNode[group.ID]
	// A task that is tied to a node, as by its own data, stays there even if its group is elsewhere.
	if chosen != "" && !r.IsTied() {
		r.TieTo(chosen, phrase.ItsGroup)
	}
	decision := p.placeByPreference(r, group)
	if decision.Node != "" && group.ID != "" && chosen == "" {
		p.groupNode[group.ID] = decision.Node
	}
	return decision
}

// isGroupElsewhere reports whether a group, which may be nil, has been placed on another node than this one.
func (p *placer) isGroupElsewhere(group *Together, node string) bool {
	return group != nil && p.groupNode[group.ID] != "" && p.groupNode[group.ID] != node
}

// placeByPreference tries the pinned node, then the nodes with room for the whole group, and then all that meet the
// group's constraints.
func (p *placer) placeByPreference(r Request, group *Together) Decision {
	if r.IsTied() {
		return p.try(r)
	}
	suitsGroup := group.constraints(r)
	// An optional pin is given up if its host can't start the version. A full disk or a registry that it can't reach,
	// for example, fails no filter.
	if r.Pin != "" && !p.cannotStartOn(r, r.Pin) {
		if decision := p.try(r, suitsGroup); decision.Node != "" {
			return decision
		}
	}
	r.Pin, r.PinWhy = "", nil
	// Room for all is only a preference, because free capacity can change.
	if r.Together != nil {
		if decision := p.try(r, suitsGroup, p.roomFor(group)); decision.Node != "" {
			return decision
		}
	}
	return p.try(r, suitsGroup)
}

// try places a request on a node that also passes some extra filters, if there is one.
func (p *placer) try(r Request, extra ...filter) Decision {
	decisions := make([]Decision, 1)
	p.placeBatch([]Request{r}, decisions, extra...)
	return decisions[0]
}

// constraints returns a filter for the constraints and platforms of the other services.
func (g *Together) constraints(r Request) filter {
	return func(c *candidate) *api.Phrase {
		for _, svc := range g.Services {
			if svc.Name == r.Service.Name {
				continue
			}
			if why := whyUnsuitable(svc, c); why != nil {
				return why
			}
		}
		return nil
	}
}

// roomFor returns a filter for the nodes that are preferred, as all of the tasks could start there. Jobs seldom run at
// once, so only the largest one counts.
func (p *placer) roomFor(g *Together) filter {
	var sum, largestJob api.Resources
	all := &api.TaskSpec{Resources: &sum}
	var filters []filter
	for i, svc := range g.Services {
		cpus, memory := spec.Reserved(svc.Task)
		if svc.Mode == api.ModeJob {
			largestJob.CpusMilli = max(largestJob.CpusMilli, cpus)
			largestJob.Memory = max(largestJob.Memory, memory)
		} else {
			sum.CpusMilli += cpus * int64(g.Slots[i])
			sum.Memory += memory * int64(g.Slots[i])
		}
		all.HostPorts = append(all.HostPorts, svc.Task.GetHostPorts()...)
		// The sum only covers CPUs and memory, so each service's own resource filter checks its GPUs.
		filters = append(filters, runtimeFilter(svc.Task.GetRuntime()), resourceFilter(Request{Spec: svc.Task}))
	}
	sum.CpusMilli += largestJob.CpusMilli
	sum.Memory += largestJob.Memory
	filters = append(filters, resourceFilter(Request{Spec: all}), portFilter(Request{Spec: all}))
	return func(c *candidate) *api.Phrase {
		for _, svc := range g.Globals {
			if why := whyUnsuitable(svc, c); why != nil {
				return why
			}
		}
		p.readReservations(c) // prepare only does that if the request's own task reserves something
		return firstRefusal(filters, c)
	}
}

// whyUnsuitable returns why the constraints or the platforms of a service rule a node out, or nil.
func whyUnsuitable(svc *api.ServiceSpec, c *candidate) *api.Phrase {
	if constraint := spec.FailedConstraint(svc, c.Node); constraint != "" {
		return phrase.FailsForGroup(constraint, svc.Name)
	}
	return platformFilter(svc.Task)(c)
}
