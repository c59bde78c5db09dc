package place

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
)

// For example, web has two replicas and mounts uploads. On its own, each replica has a copy on its node, and there is
// no group. Once worker mounts uploads too, the data is shared, and web.1, web.2 and worker.1 form a group on one node.
// If worker is `near` web instead, worker.1 uses the copy of its anchor web.1, and the replicas stay spread.

// Groups knows which services of a stack use which data, and which slots have to share a node because of that.
//
// Data that two services use is shared: all slots that use it run on one node. Data that only one service uses has a
// copy on each node that the service runs on. A service that is `near` another one uses that one's copies, so it
// doesn't count as a second service. Global services are in no group. A stack may override these rules with `copies`.
type Groups struct {
	stack *api.StackSpec

	// By the name of a service.
	services map[string]*api.ServiceSpec
	data     map[string][]spec.Data

	// By the name of the data. For slots that aren't global, their keys are filled in.
	users     map[string][]Member           // the slots that mount it, except for global ones
	mounters  map[string][]*api.ServiceSpec // the services of those slots
	global    map[string][]*api.ServiceSpec // the global services that mount it
	copies    map[string]string             // the stack's choice, see Copies
	separated map[string]bool               // its services can't share a node, see separate

	// What follows from the above. regroup resets it.
	near     map[Member][]Member // the slots that `near` ties to a slot, in both directions
	isShared map[string]bool     // the cache of IsShared
	groups   map[Member]*Group   // the cache of Of
}

// Member is a slot of a service.
type Member struct {
	Service *api.ServiceSpec
	Key     string
}

// Group is the slots that have to run on one node.
type Group struct {
	Members []Member // by service, then by key
	Shared  []string // names of the data that ties them, sorted
}

func newGroups(stack *api.StackSpec) *Groups {
	g := &Groups{
		stack:     stack,
		services:  map[string]*api.ServiceSpec{},
		data:      map[string][]spec.Data{},
		users:     map[string][]Member{},
		mounters:  map[string][]*api.ServiceSpec{},
		global:    map[string][]*api.ServiceSpec{},
		copies:    map[string]string{},
		separated: map[string]bool{},
		near:      map[Member][]Member{},
		isShared:  map[string]bool{},
		groups:    map[Member]*Group{},
	}
	folders := spec.FoldersOf(stack)
	for _, svc := range stack.GetServices() {
		g.services[svc.Name] = svc
		g.data[svc.Name] = spec.DataOf(stack, folders, svc.Name, svc.Task)
		g.noteChoices(svc)
		for _, d := range g.data[svc.Name] {
			if svc.Mode == api.ModeGlobal {
				g.global[d.Name] = append(g.global[d.Name], svc)
				continue
			}
			for _, m := range MembersOf(svc) {
				name := d.NameInSlot(m.Key)
				g.users[name] = append(g.users[name], m)
				g.mounters[name] = appendOnce(g.mounters[name], svc)
			}
		}
	}
	g.regroup()
	return g
}

// regroup resets everything that depends on which data is shared.
func (g *Groups) regroup() {
	clear(g.isShared)
	clear(g.near)
	clear(g.groups)
	for _, svc := range g.stack.GetServices() {
		g.joinAnchors(svc)
	}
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

// anchorOf returns the service that a service is `near`, or nil.
func (g *Groups) anchorOf(svc *api.ServiceSpec) *api.ServiceSpec {
	return g.services[svc.GetPlacement().GetNear()]
}

// Slots returns how many slots a replicated service or a job can have.
func Slots(svc *api.ServiceSpec) int {
	if svc.GetMode() == api.ModeJob {
		return int(max(svc.Job.GetCompletions(), 1))
	}
	return int(spec.MaxReplicas(svc))
}

// MembersOf returns the slots of a replicated service or a job. One that is scaled to 0 keeps its first slot here, so
// that stopping it changes no group.
func MembersOf(svc *api.ServiceSpec) []Member {
	all := make([]Member, max(Slots(svc), 1))
	for i := range all {
		all[i] = Member{svc, strconv.Itoa(i + 1)}
	}
	return all
}

// NameOf returns the name that data has for a slot.
func (m Member) NameOf(d spec.Data) string { return d.NameInSlot(m.Key) }

// Service returns a service of the stack by its name, or nil.
func (g *Groups) Service(name string) *api.ServiceSpec { return g.services[name] }

// UsersOf returns the services of the stack that mount a row's volume in a slot that the row lists.
func (g *Groups) UsersOf(row *api.Volume) (all []*api.ServiceSpec) {
	for _, slot := range row.Slots {
		if service, key := splitSlot(slot); g.uses(service, key, row.Name()) {
			all = appendOnce(all, g.services[service])
		}
	}
	return all
}

// Data returns the data of a slot, with its key filled in.
func (g *Groups) Data(m Member) []spec.Data {
	all := slices.Clone(g.data[m.Service.Name])
	for i, d := range all {
		all[i].Name = d.NameInSlot(m.Key)
	}
	return all
}

// IsShared reports whether data ties all of its slots to one node. Without a choice of copies, it does if it is used by
// several services that aren't global, and that choose their nodes themselves.
func (g *Groups) IsShared(name string) bool {
	if shared, known := g.isShared[name]; known {
		return shared
	}
	shared := g.copies[name] == api.CopiesOne
	if !shared && !g.IsPerNode(name) {
		shared = len(g.independentMounters(name)) > 1
	}
	g.isShared[name] = shared
	return shared
}

// HasOneCopy reports whether all tasks that mount a volume are to use the same copy. Unlike IsShared, it also holds for
// a volume with a single slot, and never if a global service mounts the volume.
func (g *Groups) HasOneCopy(name string) bool {
	return len(g.global[name]) == 0 && (g.IsShared(name) || len(g.users[name]) == 1)
}

// independentMounters returns the services that mount some data, aren't global, and don't follow an anchor to it.
func (g *Groups) independentMounters(name string) (services []*api.ServiceSpec) {
	for _, svc := range g.mounters[name] {
		if !g.followsAnchor(svc, name) {
			services = append(services, svc)
		}
	}
	return services
}

// followsAnchor reports whether a service runs near one that uses the same data, directly or through others. Each of
// its slots then uses the copy of its anchor.
func (g *Groups) followsAnchor(svc *api.ServiceSpec, name string) bool {
	for range len(g.services) { // validation refuses a cycle of `near`, but this must not hang on one
		svc = g.anchorOf(svc)
		if svc == nil {
			return false
		}
		if slices.Contains(g.mounters[name], svc) {
			return true
		}
	}
	return false
}

// Users returns the slots that use some data, except for those of global services.
func (g *Groups) Users(name string) []Member { return g.users[name] }

// Global returns the global services that use data.
func (g *Groups) Global(name string) []*api.ServiceSpec { return g.global[name] }

// uses reports whether a slot of a service has data of that name, if the slot exists.
func (g *Groups) uses(service, key, name string) bool {
	return slices.ContainsFunc(g.data[service], func(d spec.Data) bool { return d.NameInSlot(key) == name })
}

// sharedData returns the names of the shared data that a slot mounts.
func (g *Groups) sharedData(m Member) (names []string) {
	for _, d := range g.Data(m) {
		if g.IsShared(d.Name) {
			names = append(names, d.Name)
		}
	}
	return names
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
		g.groups[first] = nil // the slot is alone, so this replaces the entry that collectGroup has made
		return nil
	}
	return group
}

// collectGroup finds all slots that shared data or `near` ties to a slot, directly or through others, by a
// breadth-first search. It enters each of them into g.groups.
func (g *Groups) collectGroup(first Member) *Group {
	group := &Group{}
	join := func(members ...Member) {
		for _, m := range members {
			if g.groups[m] != group {
				g.groups[m] = group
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
				join(g.users[name]...)
			}
		}
	}
	group.Shared = slices.Sorted(maps.Keys(shared))
	slices.SortFunc(group.Members, compareMembers)
	return group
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
