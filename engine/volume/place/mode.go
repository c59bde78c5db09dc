package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Which copy a slot gets during the release that makes a global service replicated. The service has had a copy on each
// of its nodes until now. This file calls those its global copies.
//
// For example, cache ran on the nodes a, b and c, and now gets one replica. cache.1 continues on any of the three
// copies, without asking an operator. Both functions adjust the result of candidates.go: n.firm has the rows of which
// the task must use one, n.anyWillDo lets orch pick among them, and n.unused says that the slot would take a copy over.

// wasGlobal reports whether the last stable version of a task's service is global.
func (h *Home) wasGlobal() bool { return h.svc.StableSpec.GetMode() == api.ModeGlobal }

// addGlobalCopies handles a service that was replicated, then global, and now becomes replicated again. Its slot still
// has its own copy from the first period, but the global tasks may have written newer data to other ones. Those become
// candidates too, so that a constraint or an operator has to choose. n.firm has the slot's own rows. If the volume is
// to have several copies, each slot just returns to its own.
func (l *Ledger) addGlobalCopies(h *Home, n *need, s *survey) {
	if !h.wasGlobal() || !h.groups.HasOneCopy(n.Name) {
		return
	}
	if slices.ContainsFunc(n.firm, func(row *api.Volume) bool { return l.isGlobalCopy(h, row) }) {
		return // a global task has gone on with the slot's own copy, so that is up to date
	}
	if slices.ContainsFunc(l.view.TasksIn(h.slot), isPlaced) {
		return // the slot has already chosen
	}
	newer := l.usableGlobalCopies(h, s.unused)
	if !l.suits(h, n.firm[0]) {
		// The constraints rule out the slot's own copy, so it would get a global one without an operator being asked.
		// It must not give up its data that way for a copy that may be empty.
		newer = filter(newer, hasConfirmedData)
	}
	n.firm = append(n.firm, newer...)
	n.unused = len(newer) > 0
	n.anyWillDo = false
}

// preferGlobalCopies narrows the candidates of a slot without a copy to the global copies, of which any will do.
func (l *Ledger) preferGlobalCopies(h *Home, n *need, s *survey) {
	global := filter(n.firm, func(row *api.Volume) bool { return l.isGlobalCopy(h, row) })
	if len(global) == 0 {
		return
	}
	n.firm = global
	n.anyWillDo = true
	// If the slot can use none of those that are still free, it may join another replica on a global copy.
	if len(l.usableGlobalCopies(h, global)) == 0 {
		n.firm = append(n.firm, l.usableGlobalCopies(h, s.rows)...)
	}
}

// usableGlobalCopies returns the global copies among rows that may have data, and whose nodes suit the task.
func (l *Ledger) usableGlobalCopies(h *Home, rows []*api.Volume) []*api.Volume {
	return filter(rows, func(row *api.Volume) bool {
		return l.isGlobalCopy(h, row) && l.suits(h, row) && l.mayHaveData(row)
	})
}

// isGlobalCopy reports whether a task's service has used a row as a global service, until the release in progress.
func (l *Ledger) isGlobalCopy(h *Home, row *api.Volume) bool {
	if !h.wasGlobal() {
		return false
	}
	node := l.view.Node(row.NodeId)
	if node == nil || !spec.Fits(h.svc.StableSpec, node) {
		return false // the service had already left that node
	}
	// A global service can have two slots on a node, such as web.n1 and web.n1+.
	slot := state.SlotID(h.svc.Id, row.NodeName)
	return listsSlot(row, slot) || listsSlot(row, state.OtherKey(slot))
}
