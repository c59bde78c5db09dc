package place

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// Whether a task can start where its data is, and what it waits for if not.

// obstacle returns why a task can't be placed at its home now, or nil.
func (l *Ledger) obstacle(h *Home) *api.Phrase {
	if h.Node == "" || h.NodeIsOptional {
		// The scheduler may choose another node, and Unfit rules out those with unusable copies. A row with a fault or
		// an operation counts as having data, so it is never the Row of an optional home.
		return nil
	}
	rows := []*api.Volume{h.Row}
	for i, d := range h.task.volumes {
		row := h.boundRows[i]
		if row == nil {
			// The task gets whichever copy the node has. That only matters if the agent would refuse it.
			row = l.faultyCopyOn(l.idOn(h.task.svc.Stack, d, h.Node), h.Node)
		}
		if row == nil {
			continue
		}
		if why := l.whyUnusable(row); why != nil {
			return cmp.Or(l.awaitAdoption(h.task.svc.Stack, d, row), why)
		}
		rows = append(rows, row)
	}
	// An operation fixes its slots when it starts, so a move would leave behind a slot that joins its rows before the
	// commit. And while an operation has its tasks stopped (Halts), Apply refuses to place any task on its rows.
	// For example, web.3 is added while the volume of web.1 and web.2 is being moved. A slot that is new to just one of
	// its rows waits for all of them: it needs them on one node, and a move of the others wouldn't take that one along.
	joins := !h.isListedInAllRows(h.task.slot)
	for _, row := range rows {
		if (joins && isBeforeCommit(row)) || row.Operation.Halts() {
			return phrase.AwaitsVolumeOperation(row.Id)
		}
	}
	// h.Row may be a volume of the group that the task doesn't mount. The task then needs its node, but not its data,
	// so a fault is no obstacle.
	return l.whyOutOfReach(h.Row)
}

// faultyCopyOn returns the live row of a volume on a node if it is faulty, or else nil.
func (l *Ledger) faultyCopyOn(id, node string) *api.Volume {
	if row := l.copyOn(id, node); row != nil && isFaulty(row) {
		return row
	}
	return nil
}

// globalObstacle returns why the task of a global service can't use a volume on its node now, or nil. Unlike obstacle,
// it lets a slot join a row during an operation, as long as that hasn't stopped the tasks. The copies that only
// global services use never move, so no move can leave their slots behind.
func (l *Ledger) globalObstacle(id string, node *api.Node) *api.Phrase {
	if row := l.copyOn(id, node.Id); row != nil {
		if why := Fault(l.view, row); why != nil {
			return why
		}
		if row.Operation.Halts() { // Apply would refuse to place the task
			return phrase.AwaitsVolumeOperation(row.Id)
		}
		return nil
	}
	// A removed node with the same name had the same slot, so the task waits for that node's data.
	for _, row := range l.copiesOf(id).live {
		isOfNamesake := row.NodeName == node.Name && l.view.Node(row.NodeId) == nil
		if isOfNamesake && l.dataIn(row) >= possibleData {
			return l.whyUnusable(row)
		}
	}
	return nil
}

// awaitChoice returns the wait for an operator to choose between rows.
func (l *Ledger) awaitChoice(rows []*api.Volume, wording func(volume, nodes string) *api.Phrase) *api.Phrase {
	// If all copies are gone, none can be adopted, so it would be useless to advise that.
	if !slices.ContainsFunc(rows, l.isPresent) {
		if why := l.whyUnusable(rows[0]); why != nil {
			return why
		}
	}
	var nodes []string
	for _, row := range rows {
		nodes = append(nodes, l.NodeName(row))
	}
	slices.Sort(nodes)
	return wording(rows[0].Id, strings.Join(nodes, ", "))
}

// isPresent reports whether a row's data is on a node of the cluster, which may be down.
func (l *Ledger) isPresent(row *api.Volume) bool {
	return !row.Missing && l.view.Node(row.NodeId) != nil
}

// awaitAdoption returns a wait if a task's own copy is gone and another node has an unowned one, which an operator has
// probably put there in its place. Otherwise it returns nil.
func (l *Ledger) awaitAdoption(stack string, d spec.Data, own *api.Volume) *api.Phrase {
	if l.isPresent(own) {
		return nil
	}
	for _, row := range l.Rows(stack, d) {
		if row.Unowned && l.isPresent(row) {
			return phrase.VolumePutBack(row.Id, l.NodeName(own), l.NodeName(row))
		}
	}
	return nil
}

// awaitSameNode returns the wait for two rows that a task needs together. If one of them is lost or faulty, that has
// to be resolved first.
func (l *Ledger) awaitSameNode(a, b *api.Volume) *api.Phrase {
	if why := l.whyUnusable(a); why != nil {
		return why
	}
	if why := l.whyUnusable(b); why != nil {
		return why
	}
	return phrase.VolumesApart(a.Id, l.NodeName(a), b.Id, l.NodeName(b))
}
