package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Step 3 of the search for a task's node. candidates.go has given each volume of the task (a need) its firm rows: the
// copies with data, one of which the task must use. This file picks a node that has one for every volume.
//
// orch doesn't guess between different data. If a single new replica finds unused copies on the nodes a and b, it waits
// until a constraint or `orch volume adopt` decides. It needn't wait if two new replicas will take one copy each, or if
// the need says that anyWillDo, as when all copies stay in use anyway.

// chooseNode sets the node that has a firm row of each of a task's volumes, or a wait if there is no such node, or if
// an operator has to choose between several. It sets nothing if no volume has a firm row. need.unused says that the
// task would take over a copy that no slot uses.
func (l *Ledger) chooseNode(h *Home) {
	i := slices.IndexFunc(h.needs, func(n *need) bool { return len(n.firm) > 0 })
	if i < 0 {
		return
	}
	// From here on, the rows of the first volume with data stand for their nodes. The other volumes only narrow them:
	// the first one alone decides whether an operator has to choose among the rest.
	first := h.needs[i]
	rows, wait := l.onCommonNodes(first.firm, h.needs[i+1:])
	if wait != nil {
		h.Wait = wait
		return
	}

	// A constraint is one way for an operator to choose between copies.
	rows = prefer(rows, func(row *api.Volume) bool { return l.suits(h, row) })
	if len(rows) > 1 && !first.anyWillDo && !l.hasSlotForEach(h, first, len(rows)) {
		h.Wait = l.awaitChoice(rows, first.unused)
		return
	}
	// Any of the remaining rows is allowed. Data that a node has seen comes before data that is only assumed because a
	// task has started there. prefer keeps all rows if none matches, so the list never becomes empty.
	rows = prefer(rows, hasConfirmedData)
	// If each copy is going to get a slot anyway, it is no use to avoid one whose node is down.
	if first.anyWillDo {
		rows = prefer(rows, l.isUsableNow)
	}
	h.goToOwn(rows[0])

	// The other replicas in this pass must not take the same copies, and leave the remaining ones unused. The
	// reservation doesn't apply to other services, nor between a surge and the regular slots.
	for _, n := range h.needs {
		if row := rowOn(n.firm, h.Node); row != nil && (n.unused || n.anyWillDo) {
			l.chosen[h.choiceOf(row)] = true
		}
	}
}

// onCommonNodes narrows rows to those whose nodes also have the data of the other needs. If none is left, the task's
// volumes are on different nodes, and it returns a wait.
func (l *Ledger) onCommonNodes(rows []*api.Volume, others []*need) ([]*api.Volume, *api.Phrase) {
	for _, other := range others {
		if len(other.firm) == 0 {
			continue // it has no data yet, so it can be created anywhere
		}
		common := filter(rows, func(row *api.Volume) bool { return rowOn(other.firm, row.NodeId) != nil })
		if len(common) == 0 {
			return nil, l.awaitSameNode(rows[0], other.firm[0])
		}
		rows = common
	}
	return rows, nil
}

// awaitSameNode returns the wait for two rows that a task needs together. If one of them is lost or faulty, that has
// to be resolved first.
func (l *Ledger) awaitSameNode(a, b *api.Volume) *api.Phrase {
	if why := l.problem(a); why != nil {
		return why
	}
	if why := l.problem(b); why != nil {
		return why
	}
	return phrase.VolumesApart(a.Id, l.NodeName(a), b.Id, l.NodeName(b))
}

// suits reports whether the constraints of a task and its group allow the node of a row. A removed node counts as
// allowed, because its labels are unknown, and its copy may be the one that is meant.
func (l *Ledger) suits(h *Home, row *api.Volume) bool {
	node := l.view.Node(row.NodeId)
	if node == nil {
		return true
	}
	return spec.Fits(h.svc.Spec, node) && h.Group.Suits(node)
}

// isUsableNow reports whether a new task could start on a row without waiting.
func (l *Ledger) isUsableNow(row *api.Volume) bool {
	return l.problem(row) == nil && l.view.Node(row.NodeId).GetAvailability() == api.NodeActive
}

// hasSlotForEach reports whether there are enough slots without a copy to use a number of unused copies, as when three
// new replicas find three copies. Then none is passed over, whichever slot gets which.
func (l *Ledger) hasSlotForEach(h *Home, n *need, copies int) bool {
	if !n.unused || n.shared {
		return false // the copies have users already, or all slots need the same one
	}
	s := l.surveyFor(h, n.Data)
	chosenInThisPass := filter(s.unused, func(row *api.Volume) bool { return l.chosen[h.choiceOf(row)] })
	slotsWithCopy := s.userCount[h.svc.Name] + len(chosenInThisPass)
	// Users has the slots of all services that mount the volume and aren't global. As it isn't shared, that is usually
	// this service alone. The slots of any other, as with `near` or "per_node", all count as having no copy.
	slotsWithoutCopy := len(h.groups.Users(n.Name)) - slotsWithCopy
	return copies <= slotsWithoutCopy
}
