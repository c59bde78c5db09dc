package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Whether data has one copy or one on each node. A stack may choose that with `copies`. Note that a mount's
// `shared = True` (spec.Data.Shared) only allows several writers, whereas Groups.TiesToOneNode means one copy for all
// slots.
//
// Without a choice, data that two services mount has one copy, so they run on one node. The exception is data with
// `shared = True` whose services can't do that, as when web is constrained to node a and worker to node b. Such data
// gets a copy on each node, and the plan warns of that (warn.go).

// GroupsOf returns the groups of a stack, which may be nil, as far as they don't depend on a cluster.
func GroupsOf(stack *api.StackSpec) *Groups {
	g := newGroups(stack)
	g.forcePerNode((*Group).neverFits)
	return g
}

// GroupsIn returns the groups of a stack, which may be nil, in a cluster.
func GroupsIn(v state.View, stack *api.StackSpec) *Groups {
	g := newGroups(stack)
	g.forcePerNode(func(group *Group) bool { return group.neverFits() || group.lacksCommonNode(v, stack.Name) })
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
	return g.copies[name] == api.CopiesPerNode || g.forcedPerNode[name]
}

// belongsToNodes reports whether the copies of some data belong to their nodes, and not to the slots of one service.
func (g *Groups) belongsToNodes(name string) bool {
	return g.IsPerNode(name) && len(g.servicesUsing[name]) > 1 // several services that aren't global
}

// MayStaySpread reports whether data that should have one copy may also have several. That holds if it allows several
// writers, and the stack hasn't chosen its copies. If several are in use already, another service joins any of them.
func (g *Groups) MayStaySpread(name string) bool {
	return g.copies[name] == "" && g.TiesToOneNode(name) && g.allowsSeveralWriters(name)
}

// forcePerNode gives the data that may stay spread a copy on each node, if its slots can't run on one node. Each
// separation splits groups, so they are computed again before the next name is judged.
func (g *Groups) forcePerNode(cannotShareNode func(*Group) bool) {
	var names []string
	for name := range g.servicesUsing { // each of these names has at least one slot in g.slotsUsing
		if g.MayStaySpread(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)

	// First, separate the data whose own users conflict. The rest of their group may then stay together.
	for _, name := range names {
		if cannotShareNode(&Group{Members: g.slotsUsing[name], Shared: []string{name}}) {
			g.forcedPerNode[name] = true
			g.regroup()
		}
	}
	// Then, separate the data whose users are still tied to slots that they conflict with.
	for _, name := range names {
		user := g.slotsUsing[name][0] // while the data is shared, all of its users are in the same group
		if !g.forcedPerNode[name] && cannotShareNode(g.Of(user.Service.Name, user.Key)) {
			g.forcedPerNode[name] = true
			g.regroup()
		}
	}
}

// mountsOf returns how each service that isn't global mounts some data.
func (g *Groups) mountsOf(name string) (mounts []spec.Data) {
	var previous *api.ServiceSpec
	for _, user := range g.slotsUsing[name] {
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
