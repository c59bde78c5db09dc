package operation

import (
	"maps"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Which rows and slots take part in an operation. There are two kinds of group:
//
//   - groupOfRow is for data that stays on its node, as in a backup. It has one row, and the slots that mount it.
//   - groupTiedTo is for data that changes its node. For example, db.1 mounts data and wal, and web.1 is `near` db. A
//     move of data then takes along wal, both slots, and the volumes of web.1.

// liveCopies returns the rows of a volume that are not in the trash.
func liveCopies(v state.View, id string) []*api.Volume {
	return slices.DeleteFunc(v.Copies(id), (*api.Volume).InTrash)
}

// group has the rows and the slots that take part in an operation. They are on one node, except in the restore of a
// stack.
type group struct {
	rows        []*api.Volume    // sorted by key
	users       map[string]*user // by the id of the slot
	mayDisplace bool             // it may take the place of unused copies on its target
}

// slots returns the ids of the slots that are declared, sorted.
func (g group) slots() (ids []string) {
	for id, u := range g.users {
		if u.isDeclared() {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// globalUser returns the group's first slot of a global service, or nil.
func (g group) globalUser() *user {
	for _, slot := range g.slots() {
		if u := g.users[slot]; u.isGlobal() {
			return u
		}
	}
	return nil
}

// withUsers returns the group with only the users that match.
func (g group) withUsers(matches func(*user) bool) group {
	users := map[string]*user{}
	for slot, u := range g.users {
		if matches(u) {
			users[slot] = u
		}
	}
	g.users = users
	return g
}

// withoutGlobalUsers returns the group without the slots of global services, which belong to their node.
func (g group) withoutGlobalUsers() group {
	return g.withUsers(func(u *user) bool { return !u.isGlobal() })
}

// groupOfRow returns the group of one row and the slots that use it.
func groupOfRow(v state.View, row *api.Volume) group {
	g := group{rows: []*api.Volume{row}, users: usersOn(v, row.Stack(), row.NodeId)}
	return g.withUsers(func(u *user) bool { return slices.Contains(u.volumes, row.Id) })
}

// groupTiedTo returns all that has to be on the same node as a row: the slots that use it, the slots that those are
// near or that are near them, the other volumes of all these, and so on.
func groupTiedTo(v state.View, row *api.Volume) group {
	g := group{users: map[string]*user{}}
	volumes := map[string]bool{row.Id: true}
	isTied := func(u *user) bool {
		for _, member := range g.users {
			if mayBeNear(v, u, member) || mayBeNear(v, member, u) {
				return true
			}
		}
		return slices.ContainsFunc(u.volumes, func(id string) bool { return volumes[id] })
	}

	// Each slot that joins may tie further ones, so this repeats until the group stops growing.
	outside := usersOn(v, row.Stack(), row.NodeId)
	for hasGrown := true; hasGrown; {
		hasGrown = false
		for slot, u := range outside {
			if !isTied(u) {
				continue
			}
			delete(outside, slot)
			g.users[slot] = u
			for _, id := range u.volumes {
				volumes[id] = true
			}
			hasGrown = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(volumes)) {
		g.rows = append(g.rows, v.CopyOn(id, row.NodeId))
	}
	return g
}

// mayBeNear reports whether a slot may have another one on its node as its anchor.
func mayBeNear(v state.View, u, anchor *user) bool {
	if !u.isDeclared() || !anchor.isDeclared() {
		return false
	}
	if u.isGlobal() || anchor.isGlobal() {
		return false // global services need no operation to follow, and can't be moved by one
	}
	if spec.ServiceID(u.svc.Stack, u.svc.Spec.GetPlacement().GetNear()) != anchor.svc.Id {
		return false
	}
	// The anchor of web.2 is db.2. If there is no such slot, it may be any of db's.
	key := strings.TrimPrefix(u.task.SlotId, u.svc.Id+".")
	sameNumber := state.SlotID(anchor.svc.Id, key)
	return sameNumber == anchor.task.SlotId || !state.IsRegular(v.Slot(sameNumber))
}
