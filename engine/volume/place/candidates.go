package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// candidates sets the rows that could be meant by a need. The first of these kinds that holds data counts: the rows
// that list the slot, those of its group, those of the slot that it succeeds, and those that no slot uses.
func (l *Ledger) candidates(h *Home, n *need, version string, surge bool) {
	s := l.survey(h.groups, h.svc.Stack, n.Data)
	consider := func(rows []*api.Volume) bool {
		for _, row := range rows {
			if !l.isLoose(h, row, version, n.shared) {
				n.firm = append(n.firm, row)
			} else if !slices.Contains(n.loose, row) {
				n.loose = append(n.loose, row)
			}
		}
		return len(n.firm) > 0
	}
	// An older release may have spread a service that shares its volume. Its slots keep a copy on each node.
	together := n.shared && len(s.usedBy[h.svc.Name]) < 2 || surge
	switch {
	case consider(s.own[h.slot]):
	case !n.shared && h.groups.follows(h.groups.services[h.svc.Name], n.Name): // its anchor decides
	case together && (consider(s.usedBy[h.svc.Name]) || consider(s.used)):
	default:
		l.inherited(h, n, s, version)
	}
}

// inherited sets the rows that could be meant by a need of which neither the slot nor its group has data.
func (l *Ledger) inherited(h *Home, n *need, s *survey, version string) {
	rows := s.unused
	mayHoldData := func(row *api.Volume) bool {
		// A task of an earlier release may be about to create it, and would lose its row if this one went elsewhere.
		if n.shared && !row.Exists && !l.isLoose(h, row, version, true) && l.suits(h, row) {
			return true
		}
		return (HoldsData(row) || l.mayHaveFilled(row)) && (!h.groups.isOfNodes(n.Name) || l.suits(h, row))
	}
	if !n.shared {
		if heirs := only(s.former[h.key], mayHoldData); len(heirs) > 0 {
			n.firm, n.unused = heirs, true
			return
		}
		rows = only(rows, func(row *api.Volume) bool { return !l.isReserved(h, n, s, row) })
	}
	if n.firm = only(rows, mayHoldData); len(n.firm) == 0 && len(s.used) == 0 {
		n.firm = l.overlapping(h, n)
	}
	if n.unused = len(n.firm) > 0; !n.unused {
		n.loose = append(n.loose, rows...)
	}
}

// mayHaveFilled reports whether a row that was empty when its node last looked may have data by now: a task has
// started on it, or the node can't say. A removed node only leaves the rows that were in use or had data.
func (l *Ledger) mayHaveFilled(row *api.Volume) bool {
	return row.Exists && (l.view.Node(row.NodeId).GetStatus() != api.NodeUp || l.wasStartedOn(row))
}

// wasStartedOn reports whether a task that is still known has run on a row.
func (l *Ledger) wasStartedOn(row *api.Volume) bool {
	return slices.ContainsFunc(row.Slots, func(slot string) bool {
		return slices.ContainsFunc(l.view.TasksIn(slot), func(t *api.Task) bool {
			return t.NodeId == row.NodeId && hasStarted(t) && l.mounts(t, row)
		})
	})
}

// isReserved reports whether an unused row is for another slot of a task's service: one that has chosen it, that
// succeeds the slot that it lists, or that has other data on its node.
func (l *Ledger) isReserved(h *Home, n *need, s *survey, row *api.Volume) bool {
	if l.claimed[row.Key()] == h.svc.Id && !lists(row, h.slot) {
		return true
	}
	for _, slot := range row.Slots {
		service, key := splitSlot(slot)
		// The release may have dropped the volume, while the service's slots are still at a version that has it.
		if service == h.svc.Name && key != h.key && slices.ContainsFunc(l.view.TasksIn(slot), func(t *api.Task) bool {
			return state.Wanted(t) && t.NodeId == row.NodeId && l.mounts(t, row)
		}) {
			return true
		}
		// A canary may have taken the place of the heir for good, under a number beyond the count.
		heir := state.SlotID(h.svc.Id, key)
		mayCome := declares(h.svc.Spec, h.key) || state.Declared(l.view.Slot(heir))
		if key != h.key && declares(h.svc.Spec, key) && mayCome && len(s.own[heir]) == 0 {
			return true
		}
	}
	return slices.ContainsFunc(h.needs, func(other *need) bool {
		theirs := rowOn(l.survey(h.groups, h.svc.Stack, other.Data).usedBy[h.svc.Name], row.NodeId)
		return other != n && !other.shared && theirs != nil && !lists(theirs, h.slot)
	})
}

// overlapping returns the rows of folders inside or around a new one that a slot, or the one that it succeeds, has
// written to: a release has changed the path of its mount.
func (l *Ledger) overlapping(h *Home, n *need) (rows []*api.Volume) {
	if n.Kind != api.VolumeFolder {
		return nil
	}
	for _, id := range l.ids(h.svc.Stack) {
		path := (&api.Volume{Id: id}).Name()
		if path == n.Name || !spec.Overlap(path, n.Name) {
			continue
		}
		s := l.survey(h.groups, h.svc.Stack, spec.Data{Kind: api.VolumeFolder, Name: path})
		for _, row := range slices.Concat(s.own[h.slot], s.former[h.key]) {
			if HoldsData(row) && rowOn(rows, row.NodeId) == nil {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// isLoose reports whether a row that a slot or its group uses may be left behind: no task has started on it, and none
// that shares it is about to.
func (l *Ledger) isLoose(h *Home, row *api.Volume, version string, shared bool) bool {
	if HoldsData(row) || l.wasStartedOn(row) {
		return false
	}
	others := false
	for _, slot := range row.Slots {
		isTied := shared || slot == state.OtherKey(h.user)
		for _, t := range l.view.TasksIn(slot) {
			others = others || isTied && t.NodeId == row.NodeId && slot != h.user && state.Wanted(t)
		}
	}
	_, faults := l.view.FailuresByNode(h.svc.Id, version)
	if row.Exists { // it was empty when its node last looked, which only a host that can't start the task confirms
		return faults[row.NodeId] > 0 && !others
	}
	n := l.view.Node(row.NodeId)
	return !others || l.isStuckOn(h.user, row.NodeId) || n.GetStatus() != api.NodeUp || n.Availability == api.NodeDrain
}

// isStuckOn reports whether a node's host has kept the newest placed task of a slot from starting. Earlier faults don't
// count: the tasks that a slot leaves behind would take the row back at once, and so on without end.
func (l *Ledger) isStuckOn(slot, node string) bool {
	var newest *api.Task
	for _, t := range l.view.TasksIn(slot) {
		if t.NodeId != "" && t.Attempt > newest.GetAttempt() {
			newest = t
		}
	}
	return newest.GetNodeId() == node && newest.Status.GetHostFaultSince() != nil
}

// mounts reports whether a placed task has the data of a row.
func (l *Ledger) mounts(t *api.Task, row *api.Volume) bool {
	return t.Generations[row.Id] == row.Generation &&
		slices.ContainsFunc(l.view.TaskData(t), func(d spec.Data) bool { return d.Name == row.Name() })
}
