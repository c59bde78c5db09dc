package place

import (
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
	slotsUsing    map[string][]Member           // the slots that mount it, except for global ones
	servicesUsing map[string][]*api.ServiceSpec // the services of those slots
	globalsUsing  map[string][]*api.ServiceSpec // the global services that mount it
	copies        map[string]string             // the stack's choice, see Copies
	forcedPerNode map[string]bool               // its services can't share a node, see forcePerNode

	// What follows from the above. regroup resets it.
	near          map[Member][]Member // the slots that `near` ties to a slot, in both directions
	tiesToOneNode map[string]bool     // the cache of TiesToOneNode
	groups        map[Member]*Group   // the cache of Of
}

// Member is a slot of a service.
type Member struct {
	Service *api.ServiceSpec
	Key     string
}

func newGroups(stack *api.StackSpec) *Groups {
	g := &Groups{
		stack:         stack,
		services:      map[string]*api.ServiceSpec{},
		data:          map[string][]spec.Data{},
		slotsUsing:    map[string][]Member{},
		servicesUsing: map[string][]*api.ServiceSpec{},
		globalsUsing:  map[string][]*api.ServiceSpec{},
		copies:        map[string]string{},
		forcedPerNode: map[string]bool{},
		near:          map[Member][]Member{},
		tiesToOneNode: map[string]bool{},
		groups:        map[Member]*Group{},
	}
	folders := spec.FoldersOf(stack)
	for _, svc := range stack.GetServices() {
		g.services[svc.Name] = svc
		g.data[svc.Name] = spec.DataOf(stack, folders, svc.Name, svc.Task)
		g.noteChoices(svc)
		for _, d := range g.data[svc.Name] {
			if svc.Mode == api.ModeGlobal {
				g.globalsUsing[d.Name] = append(g.globalsUsing[d.Name], svc)
				continue
			}
			for _, m := range MembersOf(svc) {
				name := d.NameInSlot(m.Key)
				g.slotsUsing[name] = append(g.slotsUsing[name], m)
				g.servicesUsing[name] = appendOnce(g.servicesUsing[name], svc)
			}
		}
	}
	g.regroup()
	return g
}

// regroup resets everything that depends on which data is shared.
func (g *Groups) regroup() {
	clear(g.tiesToOneNode)
	clear(g.near)
	clear(g.groups)
	for _, svc := range g.stack.GetServices() {
		g.joinAnchors(svc)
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
func (g *Groups) Data(m Member) []spec.Data { return namedForSlot(g.data[m.Service.Name], m.Key) }

// TiesToOneNode reports whether data ties all of its slots to one node. Without a choice of copies, it does if it is
// used by several services that aren't global, and that choose their nodes themselves.
func (g *Groups) TiesToOneNode(name string) bool {
	if shared, known := g.tiesToOneNode[name]; known {
		return shared
	}
	shared := g.copies[name] == api.CopiesOne
	if !shared && !g.IsPerNode(name) {
		shared = len(g.servicesChoosingNodes(name)) > 1
	}
	g.tiesToOneNode[name] = shared
	return shared
}

// HasOneCopy reports whether all tasks that mount a volume are to use the same copy. Unlike TiesToOneNode, it also
// holds for a single slot and the services near it, and never if a global service mounts the volume.
func (g *Groups) HasOneCopy(name string) bool {
	return len(g.globalsUsing[name]) == 0 && (g.TiesToOneNode(name) || g.countSlotsChoosingNodes(name) == 1)
}

// countSlotsChoosingNodes counts the slots that mount some data, aren't global, and don't follow an anchor to it.
func (g *Groups) countSlotsChoosingNodes(name string) (count int) {
	services := g.servicesChoosingNodes(name)
	for _, slot := range g.slotsUsing[name] {
		if slices.Contains(services, slot.Service) {
			count++
		}
	}
	return count
}

// servicesChoosingNodes returns the services that mount some data, aren't global, and don't follow an anchor to it.
func (g *Groups) servicesChoosingNodes(name string) (services []*api.ServiceSpec) {
	for _, svc := range g.servicesUsing[name] {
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
		if slices.Contains(g.servicesUsing[name], svc) {
			return true
		}
	}
	return false
}

// Users returns the slots that use some data, except for global ones.
func (g *Groups) Users(name string) []Member { return g.slotsUsing[name] }

// Global returns the global services that use data.
func (g *Groups) Global(name string) []*api.ServiceSpec { return g.globalsUsing[name] }

// uses reports whether a slot of a service has data of that name, if the slot exists.
func (g *Groups) uses(service, key, name string) bool {
	return slices.ContainsFunc(g.data[service], func(d spec.Data) bool { return d.NameInSlot(key) == name })
}

// isMountedBy reports whether a service of the stack mounts a volume, in whichever mode.
func (g *Groups) isMountedBy(volume, service string) bool {
	svc := g.Service(service)
	return slices.Contains(g.servicesUsing[volume], svc) || slices.Contains(g.Global(volume), svc)
}
