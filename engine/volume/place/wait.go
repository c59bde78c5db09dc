package place

import (
	"cmp"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// obstacle returns why a task can't be placed at its home now, or nil.
func (l *Ledger) obstacle(h *Home) *api.Phrase {
	if h.Node == "" || h.Loose {
		return nil
	}
	rows, joins := []*api.Volume{h.Row}, false
	for _, n := range h.needs {
		row, there := rowOn(n.firm, h.Node), l.on(l.idOn(h.svc.Stack, n.Data, h.Node, ""), h.Node)
		if joins = joins || !lists(row, h.user); row == nil && (there == nil || !isFaulty(there)) {
			continue // without a row of its own, it gets whichever the node has
		}
		if row = cmp.Or(row, there); l.problem(row) != nil {
			return cmp.Or(l.putBack(h, n, row), l.problem(row))
		}
		rows = append(rows, row)
	}
	for _, row := range rows {
		if joins && isMoving(row) || row.Operation.Halts() { // Apply would refuse to place it
			return phrase.AwaitsVolumeOperation(row.Id)
		}
	}
	return l.nodeProblem(h.Row)
}

// awaitChoice returns the wait for an operator to choose between rows. If all of them are gone, none can be adopted, so
// it returns the wait for the first one.
func (l *Ledger) awaitChoice(rows []*api.Volume, unused bool) *api.Phrase {
	isPresent := func(row *api.Volume) bool { return !row.Missing && l.view.Node(row.NodeId) != nil }
	if why := l.problem(rows[0]); why != nil && !slices.ContainsFunc(rows, isPresent) {
		return why
	}
	var nodes []string
	for _, row := range rows {
		nodes = append(nodes, l.NodeName(row))
	}
	slices.Sort(nodes)
	if unused {
		return phrase.VolumeAmbiguous(rows[0].Id, strings.Join(nodes, ", "))
	}
	return phrase.VolumeSpread(rows[0].Id, strings.Join(nodes, ", "))
}

// isMoving reports whether a row is in an operation that has chosen its slots and rows, and would leave new ones
// behind.
func isMoving(row *api.Volume) bool { return row.Busy() && !row.Operation.Committed() }

// putBack returns the wait for a copy that an operator seems to have put back in place of a lost row, or nil.
func (l *Ledger) putBack(h *Home, n *need, lost *api.Volume) *api.Phrase {
	if !lost.Missing && l.view.Node(lost.NodeId) != nil {
		return nil
	}
	for _, row := range l.Rows(h.svc.Stack, n.Data) {
		if row.Unowned && row.Key() != lost.Key() {
			return phrase.VolumePutBack(row.Id, l.NodeName(lost), l.NodeName(row))
		}
	}
	return nil
}

// problem returns why no task can start on a row, or nil.
func (l *Ledger) problem(row *api.Volume) *api.Phrase {
	return cmp.Or(l.nodeProblem(row), Fault(l.view, row))
}

// nodeProblem returns the wait for a row whose node is down or was removed, or nil. Until volumes are recorded, the
// commands that it names don't work, so the scheduler gives the reason.
func (l *Ledger) nodeProblem(row *api.Volume) *api.Phrase {
	switch n := l.view.Node(row.NodeId); {
	case !l.recorded:
	case n == nil:
		return Lost(l.view, row, phrase.VolumeOnRemovedNode(row.Id, row.NodeName))
	case n.Status == api.NodeDown:
		return Lost(l.view, row, phrase.VolumeOnDownNode(row.Id, n.Name))
	}
	return nil
}

// Lost returns the wait for a row whose data is missing or out of reach: why, with the way back from a backup if there
// is one, and if no peer has newer data.
func Lost(v state.View, row *api.Volume, why *api.Phrase) *api.Phrase {
	replica, backup := phrase.ReplicaLost, phrase.Recoverable
	if v.Node(row.NodeId).GetStatus() == api.NodeDown {
		replica, backup = phrase.ReplicaOnDownNode, phrase.BackedUp
	}
	switch {
	case row.Busy() && volumeop.Of(row.Operation).Restores && !row.Operation.Committed():
		return phrase.AwaitsCommit(volumeop.Of(row.Operation).Noun, row.Id)
	case v.CanRefill(row) && !row.Missing:
		return replica(row.Id, row.NodeName)
	case v.CanRefill(row):
	case v.HasBackup(row.Id):
		return backup(row.Id, why)
	}
	return why
}

// Fault returns why the agent of a row's node starts no task on it, or nil.
func Fault(v state.View, row *api.Volume) *api.Phrase {
	if row == nil || !isFaulty(row) {
		return nil
	}
	node := cmp.Or(v.Node(row.NodeId).GetName(), row.NodeName)
	switch {
	case row.Unowned && row.Former != "":
		return phrase.VolumeFormer(row.Id, node, row.Former)
	case row.Unowned:
		return phrase.VolumeUnowned(row.Id, node)
	case row.Missing && row.Kind != api.VolumeManaged: // nothing is imported into it
		return phrase.UnmanagedMissing(row.Id, node)
	case row.Missing:
		return Lost(v, row, phrase.VolumeMissing(row.Id, node))
	case state.IsUnfilled(row) && row.Busy():
		return phrase.AwaitsVolumeOperation(row.Id)
	case state.IsUnfilled(row) && row.Operation.RunSubject == row.Id:
		return phrase.VolumeUnfilled(row.Id, row.Id, node)
	case state.IsUnfilled(row):
		return phrase.VolumeUnfilled(row.Id, row.Operation.RunSubject+" --as "+row.Id, node)
	}
	return phrase.VolumeOutdated(row.Id, node)
}

// Blocked returns why a task that has its node can't start on its volumes, or nil.
func Blocked(v state.View, svc *api.Service, t *api.Task) *api.Phrase {
	if t.NodeId == "" || t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING {
		return nil
	}
	for _, d := range v.TaskData(t) {
		if why := Fault(v, v.CopyOn(api.VolumeID(svc.Stack, d.Name), t.NodeId)); why != nil {
			return why
		}
	}
	return nil
}

// NodeName returns the name of a row's node, which may have been removed.
func (l *Ledger) NodeName(row *api.Volume) string {
	return cmp.Or(l.view.Node(row.NodeId).GetName(), row.NodeName)
}
