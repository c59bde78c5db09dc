package place

import (
	"cmp"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// choose sets the node that has all of a task's data, or the reason why there isn't exactly one.
func (l *Ledger) choose(h *Home) {
	var first *need
	var rows []*api.Volume // of first, on the nodes that are left
	for _, n := range h.needs {
		if len(n.firm) == 0 {
			continue
		}
		if first == nil {
			first, rows = n, n.firm
			continue
		}
		both := only(rows, func(row *api.Volume) bool { return rowOn(n.firm, row.NodeId) != nil })
		if len(both) == 0 {
			a, b := rows[0], n.firm[0]
			h.Wait = cmp.Or(l.problem(a), l.problem(b), phrase.VolumesApart(a.Id, l.NodeName(a), b.Id, l.NodeName(b)))
			return
		}
		rows = both
	}
	if first == nil {
		return
	}
	rows = prefer(rows, func(row *api.Volume) bool { return l.suits(h, row) })
	if len(rows) > 1 && !first.anyWillDo && !l.oneForEach(h, first, len(rows)) {
		h.Wait = l.awaitChoice(rows, first.unused)
		return
	}
	rows = prefer(prefer(rows, hasFiles), func(row *api.Volume) bool {
		return !first.anyWillDo || l.problem(row) == nil && l.view.Node(row.NodeId).GetAvailability() == api.NodeActive
	})
	h.Node, h.Row, h.Own = rows[0].NodeId, rows[0], true
	for _, n := range h.needs {
		if row := rowOn(n.firm, h.Node); row != nil && (n.unused || n.anyWillDo) {
			l.claimed[choice{row.Key(), h.svc.Id, h.surge}] = true
		}
	}
}

// suits reports whether the constraints of a task and its group allow the node of a row. A removed node may be meant,
// too.
func (l *Ledger) suits(h *Home, row *api.Volume) bool {
	n := l.view.Node(row.NodeId)
	return n == nil || spec.Fits(h.svc.Spec, n) && h.Group.Suits(n)
}

// oneForEach reports whether a service has enough slots without a copy to use all of so many unused ones. Then none is
// passed over, whichever slot gets it.
func (l *Ledger) oneForEach(h *Home, n *need, copies int) bool {
	if !n.unused || n.shared {
		return false
	}
	s := l.survey(h.groups, h.svc.Stack, n.Data)
	isClaimed := func(row *api.Volume) bool { return l.claimed[choice{row.Key(), h.svc.Id, h.surge}] }
	return copies <= len(h.groups.users[n.Name])-s.users[h.svc.Name]-len(only(s.unused, isClaimed))
}

// prefer returns the rows that are better, or all if none is.
func prefer(rows []*api.Volume, isBetter func(*api.Volume) bool) []*api.Volume {
	if slices.ContainsFunc(rows, isBetter) {
		return only(rows, isBetter)
	}
	return rows
}
