package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// The rule of the package: a slot only gets a copy without data if no other copy is due to it. A copy that may have
// data is due unless it is spoken for, so a case that nobody has thought of goes to the data or waits.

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
	return c.ofGlobal ||
		!c.oneCopy && c.ofReplica ||
		!c.oneCopy && c.perNode && (c.ofOtherService || c.outOfReach) ||
		!c.oneCopy && c.followsAnchor
}

// passesOver returns a wait if a task could start empty on a node although a copy is due to it, or nil.
func (l *Ledger) passesOver(h *Home, node string) *api.Phrase {
	for _, n := range h.needs {
		chosen := rowOn(n.firm, node)
		if h.groups == nil || chosen != nil && (lists(chosen, h.slot) || hasFiles(chosen)) {
			continue
		}
		due, _ := l.due(h, n)
		if chosen == nil && len(due) > 0 && rowOn(due, node) == nil {
			return phrase.AwaitsCopy(n.Name) // it has been given out in this pass, and the next one sees that
		}
		others := only(due, func(row *api.Volume) bool {
			return row.NodeId != node && (HoldsData(row) || row.Written && !l.view.HasWriter(row))
		})
		if chosen != nil && len(others) > 0 { // the chosen one may never get any data
			return l.awaitChoice(append(others, chosen), true)
		}
	}
	return nil
}

// due returns the copies that a slot would pass over by starting empty, and the others that nobody has spoken for.
func (l *Ledger) due(h *Home, n *need) (due, empty []*api.Volume) {
	s := l.survey(h.groups, h.svc.Stack, n.Data)
	if !n.shared && len(s.usedBy[h.svc.Name]) == len(s.rows) && len(s.former[h.key]) == 0 {
		return nil, nil // other replicas have all copies, which keeps a large service from taking quadratic time
	}
	for _, row := range s.rows {
		awaits := func(slot string) bool { return l.isAwaited(row, slot) }
		switch {
		case lists(row, h.slot), l.deleted[row.Key()], l.claimsOn(h, n, s, row).isSpokenFor():
		case l.mayHaveData(row), l.given[row.Key()]:
			due = append(due, row)
		case (len(s.holders[row.NodeId]) > 0 || slices.ContainsFunc(row.Slots, awaits)) && !l.isLoose(h, row, true):
			due = append(due, row) // another task is about to fill it
		default:
			empty = append(empty, row)
		}
	}
	return due, empty
}

func (l *Ledger) claimsOn(h *Home, n *need, s *survey, row *api.Volume) claims {
	g, holders := h.groups, s.holders[row.NodeId]
	keeps := func(svc *api.ServiceSpec) bool { // the task's release may be older than what became of the service
		now, next := l.view.Service(spec.ServiceID(h.svc.Stack, svc.Name)), h.next.services[svc.Name]
		return now != nil && !now.Removed && now.Spec.Mode == svc.Mode && next.GetMode() == svc.Mode &&
			slices.Contains(slices.Concat(h.next.mounters[n.Name], h.next.global[n.Name]), next)
	}
	c := claims{
		ofGlobal: s.ofGlobal[row.Key()] && slices.ContainsFunc(g.global[n.Name], keeps),
		oneCopy:  n.shared, perNode: g.IsPerNode(n.Name), outOfReach: g.isOfNodes(n.Name) && !l.suits(h, row),
		followsAnchor: g.follows(g.services[h.svc.Name], n.Name),
	}
	if rowOn(s.former[h.key], row.NodeId) == nil { // a slot that succeeds another one joins whoever shared its copy
		c.ofReplica = holders[h.svc.Name] || l.isReserved(h, n, s, row)
		c.ofOtherService = slices.ContainsFunc(g.mounters[n.Name], func(svc *api.ServiceSpec) bool {
			return holders[svc.Name] && keeps(svc)
		})
	}
	return c
}

// hasFiles reports whether a row's node has confirmed its data, or an operator has to.
func hasFiles(row *api.Volume) bool { return HoldsData(row) && !row.Written || isFaulty(row) }

// mayHaveData reports whether a row has data, or the cluster can't rule that out.
func (l *Ledger) mayHaveData(row *api.Volume) bool {
	isCurrent := !row.Written && l.view.Cluster().GetVersion() >= state.KnowsWriters &&
		l.view.Node(row.NodeId).GetStatus() == api.NodeUp
	return HoldsData(row) || row.Exists && !isCurrent
}

// isAwaited reports whether a slot has a task that is wanted, and has been placed on a row.
func (l *Ledger) isAwaited(row *api.Volume, slot string) bool {
	return slices.ContainsFunc(l.view.TasksIn(slot), func(t *api.Task) bool {
		return state.Wanted(t) && t.NodeId == row.NodeId && l.mounts(t, row)
	})
}

// isReserved reports whether a row is for another slot of a task's service: one that has chosen it, that runs on it at
// an earlier version, that succeeds the slot that it lists, or that has other data on its node.
func (l *Ledger) isReserved(h *Home, n *need, s *survey, row *api.Volume) bool {
	if l.claimed[choice{row.Key(), h.svc.Id, h.surge}] {
		return true
	}
	for _, slot := range row.Slots {
		service, key := splitSlot(slot)
		heir := state.SlotID(h.svc.Id, key)
		if !isNumber(key) || key == h.key || !l.isWanted(h.svc.Spec, heir, key) {
			continue
		}
		// A surge may be about to take the place of the heir, under another number.
		if service == h.svc.Name && l.isAwaited(row, slot) || h.surge == "" && len(s.own[heir]) == 0 {
			return true
		}
	}
	return slices.ContainsFunc(h.needs, func(other *need) bool {
		theirs := rowOn(l.survey(h.groups, h.svc.Stack, other.Data).usedBy[h.svc.Name], row.NodeId)
		return other != n && !other.shared && theirs != nil && !lists(theirs, h.slot)
	})
}
