package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Step 2 of the search for a task's node: which copies of one volume the task could get. h is the task, n is the
// volume, and s says who uses each copy. The result is in n, and chooseNode (choose.go) picks a node from it:
//
//   - n.firm has the rows that hold data, or are about to. If there are any, the task must run on one of them.
//   - n.loose has rows without data, which the task only prefers.
//   - n.anyWillDo lets orch pick among several firm rows. Otherwise an operator may have to.
//   - n.unused says that the task would take a copy over, instead of joining slots that use it.
//
// n.shared is an input: all slots that mount the volume have one copy. If nothing is due, n.firm stays empty.
//
// For example, db.1 and db.2 have copies on the nodes a and b. A new db.3 has no candidates, as both copies are spoken
// for (due.go), so it starts empty. If the service is renamed to pg, nobody uses them, so they are "due": a new slot
// must not ignore them. pg.2 is the "heir" of db.2, as it has the same number, and gets the copy on b.
//
// A copy that is in use can be due as well: if the volume is shared, or to an heir whose predecessor ran on one node
// with other replicas. For a twin, h.slot is the slot whose data it uses (db.2), and h.taskSlot is its own (db.2+).

// findCandidates fills in the rows that a slot could get for one of its volumes. It stops at the first of these that
// has a firm row: the slot's own rows, for a surge the rows that other slots use, and the rows that are due to it.
func (l *Ledger) findCandidates(h *Home, n *need) {
	s := l.surveyFor(h, n.Data)
	// Shared data may stay spread over several copies if it allows several writers, and the stack doesn't set `copies`.
	// This is only the default, which findFirstCopy and addGlobalCopies may change.
	n.anyWillDo = h.groups.MayStaySpread(n.Name)

	l.addCandidates(h, n, s.bySlot[h.slot])
	if len(n.firm) > 0 {
		l.addGlobalCopies(h, n, s) // only if the service has been global until this release
		return
	}
	// A surge may take the place of the regular slots, so it runs on the data that is in use: preferably by its own
	// service, otherwise by any.
	if h.surge != "" {
		l.addCandidates(h, n, s.usedBy[h.svc.Name])
		if len(n.firm) == 0 {
			l.addCandidates(h, n, s.used)
		}
		if len(n.firm) > 0 {
			return
		}
	}
	l.findFirstCopy(h, n, s)
}

// addCandidates adds each row to the firm or to the loose ones of a need.
func (l *Ledger) addCandidates(h *Home, n *need, rows []*api.Volume) {
	for _, row := range rows {
		if !l.isLoose(h, row, n.shared) {
			n.firm = append(n.firm, row)
		} else if !slices.Contains(n.loose, row) {
			n.loose = append(n.loose, row)
		}
	}
}

// findFirstCopy fills in the candidates for a slot that has no data in a volume yet.
func (l *Ledger) findFirstCopy(h *Home, n *need, s *survey) {
	due, empty := l.unclaimedCopies(h, n)
	switch {
	case len(due) == 0 && len(s.used) == 0:
		// There is no data under this name. A folder may have some under its previous path.
		n.firm = l.overlappingFolders(h, n)
	case n.shared:
		// The slot joins a copy that is in use, preferably by its own service. If no row matches, prefer keeps all.
		n.firm = prefer(due, s.isUsed)
		n.firm = prefer(n.firm, func(row *api.Volume) bool { return s.isUsedBy(row, h.svc.Name) })
	default:
		// Each replica has its own copy. If the service was renamed, each gets the one that its number had.
		n.firm = prefer(due, func(row *api.Volume) bool { return s.isInheritedBy(row, h.key) })
	}

	// A slot either takes a copy over, or joins the slots that use it. An heir takes over in any case.
	wouldTakeOver := func(row *api.Volume) bool {
		return !s.isUsed(row) || (!n.shared && s.isInheritedBy(row, h.key))
	}
	n.unused = slices.ContainsFunc(n.firm, wouldTakeOver)
	n.anyWillDo = l.mayPickAnyCopy(h, n, s)
	l.preferGlobalCopies(h, n, s) // overrides the above if the service has been global until this release

	// Without data, any empty copy is a good place to start. With data, the empty copies only matter if other slots
	// are on them, as those may have to come along; see leaveLooseRows.
	for _, row := range empty {
		if len(n.firm) == 0 || !wouldTakeOver(row) {
			n.loose = append(n.loose, row)
		}
	}
}

// mayPickAnyCopy reports whether orch may pick among the firm rows for a slot's first copy, without asking an operator.
// n.firm and n.unused must be set.
func (l *Ledger) mayPickAnyCopy(h *Home, n *need, s *survey) bool {
	if n.unused {
		// The copies that the slot doesn't take might stay unused, so an operator has to choose. The exception is the
		// copies that a global service has left in a failed rollout. Had the rollout succeeded, the slot would have
		// used the copy on whichever node it got.
		return l.areLeftByRollback(h, n, s)
	}
	if !n.shared {
		return true // all copies stay in use, whichever it joins
	}
	if len(s.usedBy[h.svc.Name]) > 1 {
		return true // an older release has spread the service, whose slots keep a copy on each node
	}
	return h.groups.MayStaySpread(n.Name)
}

// areLeftByRollback reports whether all candidates for a volume are the copies of a global service whose version with
// that mount was rolled back.
func (l *Ledger) areLeftByRollback(h *Home, n *need, s *survey) bool {
	for _, row := range n.firm {
		if !s.ofGlobal[row.Key()] {
			return false
		}
	}
	return slices.ContainsFunc(h.groups.Global(n.Name), func(svc *api.ServiceSpec) bool {
		return l.hasLostMountToRollback(h.svc.Stack, svc.Name, n.Name)
	})
}

// overlappingFolders returns the rows of folders inside or around a new one that a slot has or inherits, at most one
// for each node. If a release changes a mount from /srv/db to /srv/db/data, the files are still on the same node.
func (l *Ledger) overlappingFolders(h *Home, n *need) (rows []*api.Volume) {
	if n.Kind != api.VolumeFolder {
		return nil
	}
	for _, id := range l.volumeIDs(h.svc.Stack) {
		path := (&api.Volume{Id: id}).Name()
		if path == n.Name || !spec.Overlap(path, n.Name) {
			continue
		}
		s := l.surveyFor(h, spec.Data{Kind: api.VolumeFolder, Name: path})
		for _, row := range slices.Concat(s.bySlot[h.slot], s.inherited[h.key]) {
			if l.mayHaveData(row) && rowOn(rows, row.NodeId) == nil {
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// isLoose reports whether a task may leave a row behind. That requires a row without data, whose copy usually hasn't
// been created yet. shared says that the task shares the row with all slots that it lists, and not only with its twin.
func (l *Ledger) isLoose(h *Home, row *api.Volume, shared bool) bool {
	if HoldsData(row) || row.Written { // Written: a writer has run since the node last looked
		return false
	}
	hasPartner := l.hasPartnerOn(h, row, shared)
	if row.Exists {
		// The copy exists, and was empty when its node last looked. The task still stays with it, unless that host has
		// kept tasks of this version from starting. Even then it stays with a partner, as the two need the same copy.
		_, hostFaults := l.view.FailuresByNode(h.svc.Id, h.version)
		return hostFaults[row.NodeId] > 0 && !hasPartner
	}
	if !hasPartner {
		return true
	}
	// The partner is about to create the copy. The task only leaves if it can't join it there.
	node := l.view.Node(row.NodeId)
	return l.isStuckOn(h.taskSlot, row.NodeId) || node.GetStatus() != api.NodeUp || node.Availability == api.NodeDrain
}

// hasPartnerOn reports whether another slot that shares a row with a task has a wanted task on the row's node.
func (l *Ledger) hasPartnerOn(h *Home, row *api.Volume, shared bool) bool {
	isWantedThere := func(t *api.Task) bool { return t.NodeId == row.NodeId && state.Wanted(t) }
	for _, slot := range row.Slots {
		if slot == h.taskSlot {
			continue
		}
		isPartner := shared || slot == state.OtherKey(h.taskSlot) // OtherKey maps a slot to its twin, and back
		if isPartner && slices.ContainsFunc(l.view.TasksIn(slot), isWantedThere) {
			return true
		}
	}
	return false
}

// isStuckOn reports whether a node's host has kept the newest placed task of a slot from starting. Earlier faults don't
// count. Otherwise two slots that share a row, and have each failed on another node, would pull it back and forth
// forever.
func (l *Ledger) isStuckOn(slot, node string) bool {
	var newest *api.Task
	for _, t := range l.view.TasksIn(slot) {
		if isPlaced(t) && t.Attempt > newest.GetAttempt() {
			newest = t
		}
	}
	return newest.GetNodeId() == node && newest.Status.GetHostFaultSince() != nil
}
