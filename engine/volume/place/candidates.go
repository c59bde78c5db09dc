package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// candidates sets the rows that could be meant by a need: those that list the slot, or else those that are due to it.
func (l *Ledger) candidates(h *Home, n *need) {
	s := l.survey(h.groups, h.svc.Stack, n.Data)
	consider := func(rows []*api.Volume) bool {
		for _, row := range rows {
			if !l.isLoose(h, row, n.shared) {
				n.firm = append(n.firm, row)
			} else if !slices.Contains(n.loose, row) {
				n.loose = append(n.loose, row)
			}
		}
		return len(n.firm) > 0
	}
	n.anyWillDo = h.groups.MayStaySpread(n.Name)
	if consider(s.own[h.slot]) {
		l.addGlobalCopies(h, n, s)
		return
	}
	if h.surge != "" && (consider(s.usedBy[h.svc.Name]) || consider(s.used)) {
		return
	}
	due, empty := l.due(h, n)
	isHeir := func(row *api.Volume) bool { return rowOn(s.former[h.key], row.NodeId) != nil }
	switch {
	case len(due) == 0 && len(s.used) == 0:
		n.firm = l.overlapping(h, n)
	case n.shared:
		n.firm = prefer(due, func(row *api.Volume) bool { return len(s.holders[row.NodeId]) > 0 })
		n.firm = prefer(n.firm, func(row *api.Volume) bool { return s.holders[row.NodeId][h.svc.Name] })
	default:
		n.firm = prefer(due, isHeir)
	}
	isUnused := func(row *api.Volume) bool { return len(s.holders[row.NodeId]) == 0 || !n.shared && isHeir(row) }
	n.unused = slices.ContainsFunc(n.firm, isUnused)
	// An older release may have spread a service that shares its volume. Its slots keep a copy on each node.
	n.anyWillDo = !n.unused && (n.anyWillDo || !n.shared || len(s.usedBy[h.svc.Name]) > 1)
	l.preferGlobalCopies(h, n, s)
	n.loose = append(n.loose, only(empty, func(row *api.Volume) bool { return len(n.firm) == 0 || !isUnused(row) })...)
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
			if l.mayHaveData(row) && rowOn(rows, row.NodeId) == nil {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// isLoose reports whether a row that a slot or its group uses may be left behind: no task has started on it, and none
// that shares it is about to.
func (l *Ledger) isLoose(h *Home, row *api.Volume, shared bool) bool {
	if HoldsData(row) || row.Written {
		return false
	}
	others := false
	for _, slot := range row.Slots {
		isTied := shared || slot == state.OtherKey(h.user)
		for _, t := range l.view.TasksIn(slot) {
			others = others || isTied && t.NodeId == row.NodeId && slot != h.user && state.Wanted(t)
		}
	}
	_, faults := l.view.FailuresByNode(h.svc.Id, h.version)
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
