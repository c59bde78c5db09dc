package place

import (
	"cmp"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Group is the slots that have to run on one node.
type Group struct {
	Members []Member // by service, then by key
	Shared  []string // names of the data that ties them, sorted
}

// Of returns the group of a slot, or nil if it is in none.
func (g *Groups) Of(service, key string) *Group {
	first := Member{g.services[service], key}
	if first.Service == nil || first.Service.Mode == api.ModeGlobal {
		return nil
	}
	if group, known := g.groups[first]; known {
		return group
	}
	group := g.collectGroup(first)
	if len(group.Shared) == 0 {
		g.groups[first] = nil
		return nil
	}
	for _, member := range group.Members {
		g.groups[member] = group
	}
	return group
}

// collectGroup finds all slots that shared data or `near` ties to a slot, directly or through others, by a
// breadth-first search.
func (g *Groups) collectGroup(first Member) *Group {
	group := &Group{}
	isMember := map[Member]bool{}
	join := func(members ...Member) {
		for _, m := range members {
			if !isMember[m] {
				isMember[m] = true
				group.Members = append(group.Members, m)
			}
		}
	}
	join(first)
	shared := map[string]bool{}
	for i := 0; i < len(group.Members); i++ { // the list grows meanwhile
		member := group.Members[i]
		join(g.near[member]...)
		for _, name := range g.sharedData(member) {
			if !shared[name] {
				shared[name] = true
				join(g.slotsUsing[name]...)
			}
		}
	}
	group.Shared = slices.Sorted(maps.Keys(shared))
	slices.SortFunc(group.Members, compareMembers)
	return group
}

// sharedData returns the names of the shared data that a slot mounts.
func (g *Groups) sharedData(m Member) (names []string) {
	for _, d := range g.Data(m) {
		if g.TiesToOneNode(d.Name) {
			names = append(names, d.Name)
		}
	}
	return names
}

// joinAnchors ties each slot of a service that shares data to its anchor, so that its whole group follows the anchor.
// The anchor is the slot with the same number in the service that it is `near`.
func (g *Groups) joinAnchors(svc *api.ServiceSpec) {
	anchorService := g.anchorOf(svc)
	// Groups only decide about tasks that have data, so an anchor without any isn't made a member.
	if anchorService == nil || svc.Mode == api.ModeGlobal || len(g.data[anchorService.Name]) == 0 {
		return
	}
	anchors := MembersOf(anchorService)
	for i, member := range MembersOf(svc) {
		// A slot whose number the other service lacks isn't tied. Nor is one without shared data, so `near` alone makes
		// no group.
		if i < len(anchors) && len(g.sharedData(member)) > 0 {
			anchor := anchors[i]
			g.near[member] = append(g.near[member], anchor)
			g.near[anchor] = append(g.near[anchor], member)
		}
	}
}

// compareMembers orders slots by their service, and then by their number.
func compareMembers(a, b Member) int {
	return cmp.Or(
		cmp.Compare(a.Service.Name, b.Service.Name),
		cmp.Compare(len(a.Key), len(b.Key)), // "9" comes before "10"
		cmp.Compare(a.Key, b.Key),
	)
}

// All returns the groups of the stack, in the order of their first services.
func (g *Groups) All() (all []*Group) {
	for _, name := range slices.Sorted(maps.Keys(g.services)) {
		svc := g.services[name]
		if svc.Mode == api.ModeGlobal || len(g.data[name]) == 0 {
			continue
		}
		for _, m := range MembersOf(svc) {
			// Each group is added once, for its first member.
			if group := g.Of(name, m.Key); group != nil && group.Members[0] == m {
				all = append(all, group)
			}
		}
	}
	return all
}

// Services returns the services of a group, each with the number of its slots in it.
func (g *Group) Services() (services []*api.ServiceSpec, slots []int) {
	for i, m := range g.Members {
		isFirstOfService := i == 0 || m.Service != g.Members[i-1].Service
		if isFirstOfService {
			services = append(services, m.Service)
			slots = append(slots, 0)
		}
		slots[len(slots)-1]++
	}
	return services, slots
}

// Suits reports whether a node meets the constraints of all services of a group. Any node suits a nil group.
func (g *Group) Suits(n *api.Node) bool {
	if g == nil {
		return true
	}
	services, _ := g.Services()
	for _, svc := range services {
		if !spec.Fits(svc, n) {
			return false
		}
	}
	return true
}
