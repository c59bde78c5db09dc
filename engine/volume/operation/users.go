package operation

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/volume/place"
)

// Which slots use a node's data. This goes by what slots would mount, and not by running tasks, because a stopped
// service or a job between its runs needs its volumes on one node too.

// user is a slot that is bound to a node, or will be: a job has no slots before its first run.
type user struct {
	svc     *api.Service // nil: the slot is no longer declared, and only its rows remember it
	task    *api.Task    // see sampleTasks; nil like svc
	volumes []string     // ids of the volumes that it has on the node
}

func (u *user) isDeclared() bool { return u.svc != nil }

func (u *user) isGlobal() bool { return u.svc.GetSpec().GetMode() == api.ModeGlobal }

// usersOn returns the slots of a stack that have data or tasks on a node, by id.
func usersOn(v state.View, stack, node string) map[string]*user {
	users := map[string]*user{}
	for _, svc := range v.ServicesOf(stack) {
		for _, t := range sampleTasks(v, svc, node) {
			if u := userOf(v, svc, t); u != nil {
				users[t.SlotId] = u
			}
		}
	}
	// A slot that is no longer declared may come back, and then needs all of its volumes on one node.
	for _, row := range v.VolumesOf(stack) {
		if row.NodeId != node || row.InTrash() {
			continue
		}
		for _, slot := range row.Slots {
			if users[slot] == nil && !state.IsRegular(v.Slot(slot)) {
				users[slot] = &user{}
			}
			// Declared slots have got their volumes from their mounts, above.
			if u := users[slot]; u != nil && !u.isDeclared() {
				u.volumes = append(u.volumes, row.Id)
			}
		}
	}
	return users
}

// userOf returns the slot of a sample task as a user of the task's node, or nil if it neither runs nor has data there.
func userOf(v state.View, svc *api.Service, t *api.Task) *user {
	u := &user{svc: svc, task: t}
	runsHere := lastNode(v, t.SlotId) == t.NodeId || wakesNearAnchor(v, svc)
	for _, d := range v.TaskData(t) {
		row := v.CopyOn(api.VolumeID(svc.Stack, d.Name), t.NodeId)
		if row != nil && (runsHere || belongsTo(v, row, t.SlotId)) {
			u.volumes = append(u.volumes, row.Id)
		}
	}
	if !runsHere && len(u.volumes) == 0 {
		return nil
	}
	return u
}

// wakesNearAnchor reports whether a service is asleep, is `near` another one, and has no data of its own. It will wake
// wherever its anchor is by then. So it counts as running on any node, and joins a group if its anchor does.
func wakesNearAnchor(v state.View, svc *api.Service) bool {
	return state.IsAsleep(svc) && svc.Spec.GetPlacement().GetNear() != "" && len(v.DataOf(svc.Id, svc.Version)) == 0
}

// lastNode returns the id of the node on which a slot runs or ran, or "". Its next task may be waiting for one.
func lastNode(v state.View, slot string) string {
	placed := slices.DeleteFunc(v.TasksIn(slot), func(t *api.Task) bool { return t.NodeId == "" })
	return state.Latest(placed).GetNodeId()
}

// sampleTasks makes up a task on a node for each slot that a service wants and that could be there. They are never
// stored, and only serve to ask which data the slot would mount, and whether it would fit.
func sampleTasks(v state.View, svc *api.Service, node string) (tasks []*api.Task) {
	if svc.Removed {
		return nil
	}
	sample := func(slot, version string) *api.Task {
		return &api.Task{Id: state.TaskID(slot, 0), ServiceId: svc.Id, SlotId: slot, Version: version, NodeId: node}
	}
	if svc.Spec.Mode == api.ModeJob {
		for _, member := range place.MembersOf(svc.Spec) {
			tasks = append(tasks, sample(state.SlotID(svc.Id, member.Key), svc.Version))
		}
		return tasks
	}
	for _, slot := range v.SlotsOf(svc.Id) {
		if state.SlotRoleOf(slot).IsRemoved() && !v.IsSlotAsleep(slot) { // a sleeping slot may wake at any time
			continue
		}
		if svc.Spec.Mode == api.ModeGlobal && state.SlotNode(slot) != lastKnownName(v, node) {
			continue // it is the slot of another node
		}
		tasks = append(tasks, sample(slot.Id, v.ComingVersion(slot)))
	}
	return tasks
}

// lastKnownName returns the name of a node, which may have been removed.
func lastKnownName(v state.View, node string) string {
	if n := v.Node(node); n != nil {
		return n.Name
	}
	for _, row := range v.VolumesAt(node) {
		if row.NodeId == node { // the list also has the rows that are on their way to the node
			return row.NodeName
		}
	}
	return ""
}

// belongsTo reports whether a slot that mounts a volume has its data in this row, or will get it from there. If the
// volume has only one copy, that is assumed for all slots that mount it.
func belongsTo(v state.View, row *api.Volume, slot string) bool {
	return slices.Contains(row.Slots, slot) || len(liveCopies(v, row.Id)) == 1
}
