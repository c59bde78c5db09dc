package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The rule that keeps a slot without a copy from starting empty by mistake. Each existing copy that may have data is
// either "spoken for", which means that it is someone else's, or "due" to the slot. If any is due, the task goes there
// or waits. To start elsewhere would be to "pass over" the copy. Due is the default, so a case that nobody has thought
// of is safe.
//
// For example, db.1 has a copy on node a. For a new db.2, that copy is spoken for by a replica, so db.2 starts empty.
// If db is renamed to pg, nobody has the copy any more, and it is due to pg.1, the "heir" of db.1.
//
// candidates.go calls unclaimedCopies to find where a task should go. checkNoneIsPassedOver checks the result, and
// again after scheduling, when other tasks of the same pass have got their copies. h is the task, and n is one of its
// volumes. n.firm has the rows with data that the search has found for the task, n.shared says that all slots have one
// copy, and the survey s (survey.go) says who uses each copy.
//
// A node's report may be out of date, so rows.go has three tests for data, from the strictest to the most cautious:
//
//   - hasConfirmedData: the node has seen files, or the row is faulty, so that no task can start on it.
//   - HoldsData: also if data is only assumed, as after a task has started on a copy that was never reported.
//   - mayHaveData: also if the copy was empty, but a writer has run since (Written), or its node isn't up.

// claims is what is known about a copy, as seen from a slot that has no copy yet.
type claims struct {
	ofGlobal       bool // only services that are global have had it, and one still mounts the volume
	oneCopy        bool // all slots that mount the volume share one copy
	ofReplica      bool // another replica of the slot's service has it, or is about to
	perNode        bool // each node has its own copy of the volume
	ofOtherService bool // a slot of another service has it
	outOfReach     bool // several services mount the volume, and the slot can't run on the copy's node
	followsAnchor  bool // the slot runs near a service that mounts the volume too
}

// isSpokenFor has all reasons for which a slot may start empty although a copy has data.
func (c claims) isSpokenFor() bool {
	if c.ofGlobal {
		return true // such a service has a copy on every node, and none of them is this slot's data
	}
	if c.oneCopy {
		return false // whoever else has the copy, the slot has to join them
	}
	isLeftToItsNode := c.perNode && (c.ofOtherService || c.outOfReach)
	return c.ofReplica || isLeftToItsNode || c.followsAnchor
}

// checkNoneIsPassedOver returns a wait if a task could start empty on a node although a copy is due to it, or nil.
func (l *Ledger) checkNoneIsPassedOver(h *Home, node string) *api.Phrase {
	if !h.wasSearched() {
		return nil // the slot stays with its own data, or is global and has no choice of nodes
	}
	for _, n := range h.needs {
		if wait := l.checkNeed(h, n, node); wait != nil {
			return wait
		}
	}
	return nil
}

// checkNeed is checkNoneIsPassedOver for one volume.
func (l *Ledger) checkNeed(h *Home, n *need, node string) *api.Phrase {
	chosen := rowOn(n.firm, node)
	if chosen == nil {
		// The search found no data on this node. By the time of the second check, this pass may have given a copy on
		// another node to a task. The next pass will see that, and send this task there.
		due, _ := l.unclaimedCopies(h, n)
		if len(due) > 0 && rowOn(due, node) == nil {
			return phrase.AwaitsCopy(n.Name)
		}
		return nil
	}
	if listsSlot(chosen, h.slot) || hasConfirmedData(chosen) {
		return nil // the task gets its own copy, or certainly doesn't start empty
	}
	// The chosen copy may be empty. If one on another node has data, or had a writer that has ended, an operator has
	// to choose.
	due, _ := l.unclaimedCopies(h, n)
	others := filter(due, func(row *api.Volume) bool {
		if row.NodeId == node {
			return false
		}
		// While a writer runs, Written stays set however often the node finds the copy empty, so it is no sign of data.
		// Once the writer has ended, the node's next report settles the matter.
		return HoldsData(row) || (row.Written && !l.view.HasWriter(row))
	})
	if len(others) > 0 {
		const someAreUnused = true // it only selects the wording of the wait
		return l.awaitChoice(append(others, chosen), someAreUnused)
	}
	return nil
}

// unclaimedCopies returns the copies of a volume that aren't a slot's own, and aren't spoken for. Those that may have
// data, or are about to get some, are due to the slot. The others are empty.
func (l *Ledger) unclaimedCopies(h *Home, n *need) (due, empty []*api.Volume) {
	s := l.surveyFor(h, n.Data)
	// This shortcut keeps a service with many replicas from taking quadratic time.
	replicasHaveAll := len(s.usedBy[h.svc.Name]) == len(s.rows)
	if replicasHaveAll && !n.shared && len(s.inherited[h.key]) == 0 {
		return nil, nil
	}
	for _, row := range s.rows {
		if listsSlot(row, h.slot) || l.deleted[row.Key()] || l.claimsOn(h, n, s, row).isSpokenFor() {
			continue
		}
		if l.mayHaveData(row) || l.isAboutToBeFilled(h, s, row) {
			due = append(due, row)
		} else {
			empty = append(empty, row)
		}
	}
	return due, empty
}

// isAboutToBeFilled reports whether another task is going to start on a row that has no data yet.
func (l *Ledger) isAboutToBeFilled(h *Home, s *survey, row *api.Volume) bool {
	if l.givenRows[row.Key()] {
		return true // Record has given it to an earlier task of this pass
	}
	// A user in the survey needn't have a task yet. Conversely, a task may be on the row although the survey doesn't
	// count its slot, such as that of a global service.
	hasTask := func(slot string) bool { return l.hasWantedTaskOn(row, slot) }
	if !s.isUsed(row) && !slices.ContainsFunc(row.Slots, hasTask) {
		return false
	}
	// A row is loose if the task may leave it behind, mainly if its copy doesn't exist yet and no task is about to
	// create it. With true, the task of any slot that the row lists counts.
	return !l.isLoose(h, row, true)
}

// claimsOn collects what is known about a row, as seen from a task's slot.
func (l *Ledger) claimsOn(h *Home, n *need, s *survey, row *api.Volume) claims {
	g := h.groups
	keepsVolume := func(svc *api.ServiceSpec) bool { return l.keepsMounting(h, svc, n.Name) }
	c := claims{
		ofGlobal:      s.ofGlobal[row.Key()] && slices.ContainsFunc(g.Global(n.Name), keepsVolume),
		oneCopy:       n.shared,
		perNode:       g.IsPerNode(n.Name),
		outOfReach:    g.belongsToNodes(n.Name) && !l.suits(h, row),
		followsAnchor: g.followsAnchor(g.Service(h.svc.Name), n.Name),
	}
	if s.isInheritedBy(row, h.key) {
		return c // other slots can't keep a copy from its heir, which joins whoever shared it before
	}
	c.ofReplica = s.isUsedBy(row, h.svc.Name) || l.isReservedForReplica(h, n, s, row)
	// The mounters include the task's own service. That has no effect, because ofReplica is then set too.
	c.ofOtherService = slices.ContainsFunc(g.mounters[n.Name], func(svc *api.ServiceSpec) bool {
		return s.isUsedBy(row, svc.Name) && keepsVolume(svc)
	})
	return c
}

// keepsMounting reports whether a service that mounts a volume in the release of a task goes on doing so, in the same
// mode. That release may be old, and no copy must be left to a service that has been removed or changed since.
func (l *Ledger) keepsMounting(h *Home, svc *api.ServiceSpec, name string) bool {
	current := l.view.Service(spec.ServiceID(h.svc.Stack, svc.Name))
	if current == nil || current.Removed || current.Spec.Mode != svc.Mode {
		return false
	}
	if l.hasLostMountToRollback(h.svc.Stack, svc.Name, name) {
		return false
	}
	// A release in progress may not have reached the service yet. targetGroups describes where the stack is going.
	return h.targetGroups.Service(svc.Name).GetMode() == svc.Mode && h.targetGroups.isMountedBy(name, svc.Name)
}

// isMountedBy reports whether a service of the stack mounts a volume, in whichever mode.
func (g *Groups) isMountedBy(volume, service string) bool {
	svc := g.Service(service)
	return slices.Contains(g.mounters[volume], svc) || slices.Contains(g.Global(volume), svc)
}

// hasLostMountToRollback reports whether a service was rolled back to a version without a volume. Its playbook still
// has the mount, but nothing uses what the failed version has written.
func (l *Ledger) hasLostMountToRollback(stack, service, volume string) bool {
	svc := l.view.Service(spec.ServiceID(stack, service))
	rollout := l.view.Rollout(svc.GetRolloutId())
	if rollout.GetPhase() != api.PhaseRollback {
		return false
	}
	if l.view.Underway(stack).GetNumber() > rollout.Release {
		return false // a newer release is about to try again
	}
	running := l.groupsOf(l.view.StackOf(svc, svc.Version))
	return !running.isMountedBy(volume, service)
}

// hasWantedTaskOn reports whether a slot has a wanted task that has been placed on a row.
func (l *Ledger) hasWantedTaskOn(row *api.Volume, slot string) bool {
	return slices.ContainsFunc(l.view.TasksIn(slot), func(t *api.Task) bool {
		return state.Wanted(t) && t.NodeId == row.NodeId && l.mounts(t, row)
	})
}

// isReservedForReplica reports whether a row is for another replica of a task's service, although the survey doesn't
// count that replica as a user.
func (l *Ledger) isReservedForReplica(h *Home, n *need, s *survey, row *api.Volume) bool {
	if l.chosen[h.choiceOf(row)] {
		return true // a replica has chosen it earlier in this pass
	}
	// The slots of other services count too: after db is renamed to pg, the row that lists db.2 is for pg.2.
	for _, slot := range row.Slots {
		service, key := splitSlot(slot)
		replica := state.SlotID(h.svc.Id, key) // the one with the same number as the listed slot
		// Only another replica that the service has, or is going to get, can have a claim.
		if !isNumbered(key) || key == h.key || !l.isSlotWanted(h.svc.Spec, replica, key) {
			continue
		}
		if service == h.svc.Name && l.hasWantedTaskOn(row, slot) {
			return true // the replica runs on it, at an earlier version
		}
		// The replica has no copy, so it will inherit this one. That doesn't count against a surge, which may be
		// about to take the replica's place under another number.
		if h.surge == "" && len(s.bySlot[replica]) == 0 {
			return true
		}
	}
	return l.isReplicaTiedTo(h, n, row.NodeId)
}

// isReplicaTiedTo reports whether another replica of a task's service has its copy of another volume than n on a
// node. That replica can only run there, so it also gets the node's copy of n.
func (l *Ledger) isReplicaTiedTo(h *Home, n *need, node string) bool {
	for _, other := range h.needs {
		if other == n || other.shared {
			continue
		}
		row := rowOn(l.surveyFor(h, other.Data).usedBy[h.svc.Name], node)
		if row != nil && !listsSlot(row, h.slot) {
			return true
		}
	}
	return false
}
