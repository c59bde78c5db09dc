package place

import (
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// GroupsOf returns the groups of a stack, which may be nil, as far as they don't depend on a cluster.
func GroupsOf(stack *api.StackSpec) *Groups { return newGroups(stack).separate(nil) }

// GroupsIn returns the groups of a stack, which may be nil, in a cluster.
func GroupsIn(v state.View, stack *api.StackSpec) *Groups { return newGroups(stack).separate(&v) }

// noteChoices records the copies that the stack has chosen for the mounts of a service.
func (g *Groups) noteChoices(svc *api.ServiceSpec) {
	for _, mount := range svc.Task.GetMounts() {
		if copies := spec.CopiesOf(g.stack, svc, mount); copies != "" {
			for _, m := range MembersOf(svc) {
				g.copies[m.NameOf(spec.Data{Name: spec.SourceOf(g.stack, svc.Name, mount)})] = copies
			}
		}
	}
}

// Copies returns the stack's choice for some data: api.CopiesOne, api.CopiesPerNode or "".
func (g *Groups) Copies(name string) string { return g.copies[name] }

// IsPerNode reports whether data has a copy on each node, however many services use it.
func (g *Groups) IsPerNode(name string) bool {
	return g.copies[name] == api.CopiesPerNode || g.apart[name]
}

// isOfNodes reports whether the copies of some data belong to their nodes, and not to the slots of one service.
func (g *Groups) isOfNodes(name string) bool { return g.IsPerNode(name) && len(g.mounters[name]) > 1 }

// MayStaySpread reports whether services share some data that has shared = True and no choice. If that has several
// copies in use already, another service joins one of them.
func (g *Groups) MayStaySpread(name string) bool {
	return g.copies[name] == "" && g.IsShared(name) && g.allowsWriters(name)
}

// separate gives a copy on each node to the data with shared = True and no choice whose services can't share a node.
// The data's own users are examined first, so that the rest of their group stays together if it can. v may be nil.
func (g *Groups) separate(v *state.View) *Groups {
	var names []string
	for name := range g.mounters {
		if g.MayStaySpread(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, wholeGroup := range []bool{false, true} {
		for _, name := range names {
			if g.apart[name] {
				continue
			}
			group := &Group{Members: g.users[name], Shared: []string{name}}
			if first := group.Members[0]; wholeGroup {
				group = g.Of(first.Service.Name, first.Key)
			}
			if group.neverFits() || v != nil && group.lacksNode(*v, g.stack.Name) {
				g.apart[name] = true
				g.regroup()
			}
		}
	}
	return g
}

// mountsOf returns how each service that isn't global mounts some data.
func (g *Groups) mountsOf(name string) (all []spec.Data) {
	for i, m := range g.users[name] {
		if i == 0 || m.Service != g.users[name][i-1].Service {
			all = append(all, slices.DeleteFunc(g.Data(m), func(d spec.Data) bool { return d.Name != name })...)
		}
	}
	return all
}

// allowsWriters reports whether data is declared with shared = True.
func (g *Groups) allowsWriters(name string) bool {
	mounts := g.mountsOf(name)
	return slices.ContainsFunc(mounts, func(d spec.Data) bool { return d.Shared }) &&
		!slices.ContainsFunc(mounts, func(d spec.Data) bool { return d.Writes && !d.Shared })
}

// FitsOneNode reports whether one node may run so many slots of a service.
func FitsOneNode(svc *api.ServiceSpec, slots int) bool {
	most := int(svc.GetPlacement().GetMaxPerNode())
	return svc.Mode == api.ModeJob || slots < 2 || len(svc.Task.GetHostPorts()) == 0 && (most == 0 || slots <= most)
}

// neverFits reports whether the slots of a group couldn't share a node in any cluster.
func (g *Group) neverFits() bool {
	services, slots := g.Services()
	for i, a := range services {
		contradicts := func(b *api.ServiceSpec) bool { return spec.Contradict(a, b) }
		if !FitsOneNode(a, slots[i]) || slices.ContainsFunc(services[:i], contradicts) {
			return true
		}
	}
	return false
}

// lacksNode reports whether the services of a group have nodes, but none in common. A node on which a service has the
// data already counts as one of its own, so a changed label or a removed node splits no group.
func (g *Group) lacksNode(v state.View, stack string) bool {
	services, _ := g.Services()
	services = slices.DeleteFunc(services, func(s *api.ServiceSpec) bool {
		return len(s.Placement.GetConstraints()) == 0
	})
	if len(services) < 2 {
		return false
	}
	var common map[string]bool
	for _, svc := range services {
		if nodes := g.nodesOf(v, stack, svc); common == nil && len(nodes) > 0 {
			common = nodes
		} else if len(nodes) > 0 { // otherwise it waits for a node, which may suit the others, too
			maps.DeleteFunc(common, func(id string, _ bool) bool { return !nodes[id] })
		}
	}
	return common != nil && len(common) == 0
}

// nodesOf returns the ids of the nodes that suit a service, or on which it has used the group's data.
func (g *Group) nodesOf(v state.View, stack string, svc *api.ServiceSpec) map[string]bool {
	nodes := map[string]bool{}
	for _, n := range v.Nodes() {
		if spec.Fits(svc, n) {
			nodes[n.Id] = true
		}
	}
	for _, name := range g.Shared {
		for _, row := range v.Copies(api.VolumeID(stack, name)) {
			for _, slot := range row.Slots {
				if service, _ := splitSlot(slot); service == svc.Name && !row.InTrash() {
					nodes[row.NodeId] = true
				}
			}
		}
	}
	return nodes
}
