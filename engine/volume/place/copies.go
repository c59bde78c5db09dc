package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Whether data has one copy or one on each node. A stack may choose that with `copies`. Note that a mount's
// `shared = True` (spec.Data.Shared) only allows several writers, whereas Groups.IsShared means one copy for all slots.
//
// Without a choice, data that two services mount has one copy, so they run on one node. The exception is data with
// `shared = True` whose services can't do that, as when web is constrained to node a and worker to node b. Such data is
// "separated": it gets a copy on each node, and the plan warns of that (warn.go).

// GroupsOf returns the groups of a stack, which may be nil, as far as they don't depend on a cluster.
func GroupsOf(stack *api.StackSpec) *Groups {
	g := newGroups(stack)
	g.separate((*Group).neverFits)
	return g
}

// GroupsIn returns the groups of a stack, which may be nil, in a cluster.
func GroupsIn(v state.View, stack *api.StackSpec) *Groups {
	g := newGroups(stack)
	g.separate(func(group *Group) bool { return group.neverFits() || group.lacksCommonNode(v, stack.Name) })
	return g
}

// noteChoices records the copies that the stack has chosen for the mounts of a service.
func (g *Groups) noteChoices(svc *api.ServiceSpec) {
	for _, mount := range svc.Task.GetMounts() {
		copies := spec.CopiesOf(g.stack, svc, mount)
		if copies == "" {
			continue
		}
		data := spec.Data{Name: spec.SourceOf(g.stack, svc.Name, mount)}
		for _, m := range MembersOf(svc) {
			g.copies[m.NameOf(data)] = copies
		}
	}
}

// Copies returns the stack's choice for some data: api.CopiesOne, api.CopiesPerNode or "".
func (g *Groups) Copies(name string) string { return g.copies[name] }

// IsPerNode reports whether data has a copy on each node, however many services use it.
func (g *Groups) IsPerNode(name string) bool {
	return g.copies[name] == api.CopiesPerNode || g.separated[name]
}

// belongsToNodes reports whether the copies of some data belong to their nodes, and not to the slots of one service.
func (g *Groups) belongsToNodes(name string) bool {
	return g.IsPerNode(name) && len(g.mounters[name]) > 1 // several services that aren't global
}

// MayStaySpread reports whether data that should have one copy may also have several. That holds if it allows several
// writers, and the stack hasn't chosen its copies. If several are in use already, another service joins any of them.
func (g *Groups) MayStaySpread(name string) bool {
	return g.copies[name] == "" && g.IsShared(name) && g.allowsSeveralWriters(name)
}

// separate gives the data that may stay spread a copy on each node, if its slots can't run on one node. Each separation
// splits groups, so they are computed again before the next name is judged.
func (g *Groups) separate(cannotShareNode func(*Group) bool) {
	var names []string
	for name := range g.mounters { // each of these names has at least one slot in g.users
		if g.MayStaySpread(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	// First, separate the data whose own users conflict. The rest of their group may then stay together.
	for _, name := range names {
		if cannotShareNode(&Group{Members: g.users[name], Shared: []string{name}}) {
			g.separated[name] = true
			g.regroup()
		}
	}
	// Then, separate the data whose users are still tied to slots that they conflict with.
	for _, name := range names {
		user := g.users[name][0] // while the data is shared, all of its users are in the same group
		if !g.separated[name] && cannotShareNode(g.Of(user.Service.Name, user.Key)) {
			g.separated[name] = true
			g.regroup()
		}
	}
}

// mountsOf returns how each service that isn't global mounts some data.
func (g *Groups) mountsOf(name string) (mounts []spec.Data) {
	var previous *api.ServiceSpec
	for _, user := range g.users[name] {
		if user.Service == previous {
			continue // all slots of a service mount it in the same way
		}
		previous = user.Service
		for _, d := range g.Data(user) {
			if d.Name == name {
				mounts = append(mounts, d)
			}
		}
	}
	return mounts
}

// allowsSeveralWriters reports whether some mount of the data has `shared = True`, and no writable one lacks it.
func (g *Groups) allowsSeveralWriters(name string) bool {
	allows := false
	for _, mount := range g.mountsOf(name) {
		if mount.Shared {
			allows = true
		} else if mount.Writes {
			return false
		}
	}
	return allows
}

// FitsOneNode reports whether one node may run a number of slots of a service.
func FitsOneNode(svc *api.ServiceSpec, slots int) bool {
	if slots < 2 || svc.Mode == api.ModeJob { // the tasks of a job can run one after another
		return true
	}
	if len(svc.Task.GetHostPorts()) > 0 {
		return false
	}
	maxPerNode := int(svc.GetPlacement().GetMaxPerNode())
	return maxPerNode == 0 || slots <= maxPerNode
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

// lacksCommonNode reports whether the services of a group have suitable nodes, but none in common.
func (g *Group) lacksCommonNode(v state.View, stack string) bool {
	services, _ := g.Services()
	constrained := slices.DeleteFunc(services, func(svc *api.ServiceSpec) bool {
		return len(svc.Placement.GetConstraints()) == 0
	})
	if len(constrained) < 2 {
		return false
	}
	servicesWithNodes := 0
	suited := map[string]int{} // by the id of a node, how many of those services it suits
	for _, svc := range constrained {
		nodes := g.nodesOf(v, stack, svc)
		if len(nodes) == 0 {
			continue // it waits for a new node, which may suit the others too
		}
		servicesWithNodes++
		for id := range nodes {
			suited[id]++
		}
	}
	for _, count := range suited {
		if count == servicesWithNodes {
			return false
		}
	}
	return servicesWithNodes > 0
}

// nodesOf returns the ids of the nodes that suit a service, or on which it has used the group's data. The
// latter count so that a changed label or a removed node splits no group.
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
