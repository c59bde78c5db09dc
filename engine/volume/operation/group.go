package operation

import (
	"maps"
	"slices"
	"strconv"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// user is a slot that is bound to a node, or will be: a job has no slots before its first run.
type user struct {
	svc  *api.Service // nil: the slot is no longer declared, and only its rows remember it
	task *api.Task    // stands for its tasks on the node
	ids  []string     // of the volumes that it has there
}

// usersOn returns the slots of a stack that have data or tasks on a node, by id.
func usersOn(v state.View, stack, node string) map[string]*user {
	users := map[string]*user{}
	for _, svc := range v.ServicesOf(stack) {
		for _, t := range prototypes(v, svc, node) {
			u := &user{svc: svc, task: t}
			bound := lastNode(v, t.SlotId) == node || wakesNearAnchor(v, svc)
			for _, d := range v.TaskData(t) {
				id := api.VolumeID(stack, d.Name)
				if row := v.CopyOn(id, node); row != nil && (bound || belongsTo(v, row, t.SlotId)) {
					u.ids = append(u.ids, id)
				}
			}
			if bound || len(u.ids) > 0 {
				users[t.SlotId] = u
			}
		}
	}
	for _, row := range v.VolumesOf(stack) {
		if row.NodeId != node || row.InTrash() {
			continue
		}
		for _, slot := range row.Slots {
			if users[slot] == nil && !state.Declared(v.Slot(slot)) {
				users[slot] = &user{}
			}
			if u := users[slot]; u != nil && u.svc == nil {
				u.ids = append(u.ids, row.Id)
			}
		}
	}
	return users
}

// wakesNearAnchor reports whether a service is asleep, and will wake wherever the one that it is near is by then.
func wakesNearAnchor(v state.View, svc *api.Service) bool {
	return state.IsAsleep(svc) && svc.Spec.GetPlacement().GetNear() != "" && len(v.DataOf(svc.Id, svc.Version)) == 0
}

// lastNode returns the id of the node on which a slot runs or ran, or "". Its next task may be waiting for one.
func lastNode(v state.View, slot string) string {
	placed := slices.DeleteFunc(v.TasksIn(slot), func(t *api.Task) bool { return t.NodeId == "" })
	return state.Latest(placed).GetNodeId()
}

// prototypes returns a task on a node for each slot that a service wants and that could be there.
func prototypes(v state.View, svc *api.Service, node string) (all []*api.Task) {
	add := func(slot, version string) {
		all = append(all, &api.Task{
			Id: state.TaskID(slot, 0), ServiceId: svc.Id, SlotId: slot, Version: version, NodeId: node,
		})
	}
	switch {
	case svc.Removed:
	case svc.Spec.Mode == api.ModeJob:
		for i := range max(svc.Spec.Job.GetCompletions(), 1) {
			add(state.SlotID(svc.Id, strconv.Itoa(int(i)+1)), svc.Version)
		}
	default:
		for _, slot := range v.SlotsOf(svc.Id) {
			elsewhere := svc.Spec.Mode == api.ModeGlobal && state.SlotNode(slot) != nameOf(v, node)
			if (!slot.Removed || v.IsSleeping(slot)) && !elsewhere { // it may wake at any time
				add(slot.Id, slot.Version)
			}
		}
	}
	return all
}

// nameOf returns the name of a node, which may have been removed. A new host of that name inherits its global slots.
func nameOf(v state.View, node string) string {
	if n := v.Node(node); n != nil {
		return n.Name
	}
	for _, row := range v.VolumesAt(node) {
		if row.NodeId == node {
			return row.NodeName
		}
	}
	return ""
}

// belongsTo reports whether a slot that mounts a volume has its data in this row, or will get it from there.
func belongsTo(v state.View, row *api.Volume, slot string) bool {
	return slices.Contains(row.Slots, slot) || len(current(v, row.Id)) == 1
}

// current returns the rows of a volume that are not in the trash.
func current(v state.View, id string) []*api.Volume {
	return slices.DeleteFunc(v.Copies(id), (*api.Volume).InTrash)
}

// group is rows on one node, and the slots that take part in an operation on them.
type group struct {
	rows      []*api.Volume // sorted by key
	users     map[string]*user
	displaces bool // it may take the place of unused copies on its target
}

// slots returns the ids of the slots that are declared, sorted.
func (g group) slots() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(g.users)), func(id string) bool { return g.users[id].svc == nil })
}

// isGlobal reports whether a slot of the group is one of a global service.
func (g group) isGlobal(slot string) bool {
	return g.users[slot].svc.GetSpec().GetMode() == api.ModeGlobal
}

// alone returns the group of one row and the slots that use it.
func alone(v state.View, row *api.Volume) group {
	users := usersOn(v, row.Stack(), row.NodeId)
	maps.DeleteFunc(users, func(_ string, u *user) bool { return !slices.Contains(u.ids, row.Id) })
	return group{rows: []*api.Volume{row}, users: users}
}

// tiedTo returns all that has to be on the same node as a row: the slots that use it, the slots that those are near or
// that are near them, the other volumes of all these, and so on.
func tiedTo(v state.View, row *api.Volume) group {
	rest := usersOn(v, row.Stack(), row.NodeId)
	ids, users := map[string]bool{row.Id: true}, map[string]*user{}
	joins := func(u *user) bool {
		for _, member := range users {
			if follows(v, u, member) || follows(v, member, u) {
				return true
			}
		}
		return slices.ContainsFunc(u.ids, func(id string) bool { return ids[id] })
	}
	for grown := true; grown; {
		grown = false
		for slot, u := range rest {
			if joins(u) {
				users[slot], grown = u, true
				delete(rest, slot)
				for _, id := range u.ids {
					ids[id] = true
				}
			}
		}
	}
	g := group{users: users}
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		g.rows = append(g.rows, v.CopyOn(id, row.NodeId))
	}
	return g
}

// follows reports whether a slot may have another one on its node as its anchor. Global services need no operation to
// follow, and can't be moved by one.
func follows(v state.View, u, anchor *user) bool {
	if u.svc == nil || anchor.svc == nil || u.svc.Spec.Mode == api.ModeGlobal ||
		anchor.svc.Spec.Mode == api.ModeGlobal ||
		spec.ServiceID(u.svc.Stack, u.svc.Spec.GetPlacement().GetNear()) != anchor.svc.Id {
		return false
	}
	namesake := anchor.svc.Id + u.task.SlotId[len(u.svc.Id):]
	return namesake == anchor.task.SlotId || !state.Declared(v.Slot(namesake))
}
