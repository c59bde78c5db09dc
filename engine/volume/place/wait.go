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

// The last step of the search for a task's node: whether the task can start where its data is, and what to tell the
// operator if not. A row has a nodeProblem if its node is down or removed, and a Fault if the copy itself can't be
// used, as when it is missing. problem checks both. A need is one volume of the task, and its firm rows are those with
// data among which the node was chosen. h.Row is the row that decided it, and may belong to another slot of the task's
// group.

// obstacle returns why a task can't be placed at its home now, or nil.
func (l *Ledger) obstacle(h *Home) *api.Phrase {
	if h.Node == "" || h.Loose {
		return nil // the scheduler may choose another node
	}
	rows := []*api.Volume{h.Row}
	for _, n := range h.needs {
		row := l.rowToCheck(h, n)
		if row == nil {
			continue
		}
		if why := l.problem(row); why != nil {
			if adoption := l.awaitAdoption(h, n, row); adoption != nil {
				return adoption
			}
			return why
		}
		rows = append(rows, row)
	}
	// An operation fixes its slots when it starts, so a move would leave behind a slot that joins its rows before the
	// commit. And while an operation has its tasks stopped (Halts), Apply refuses to place any task on its rows.
	joins := !h.isListedAtHome(h.taskSlot)
	for _, row := range rows {
		if (joins && isBeforeCommit(row)) || row.Operation.Halts() {
			return phrase.AwaitsVolumeOperation(row.Id)
		}
	}
	return l.nodeProblem(h.Row) // the row may be the group's, which wasn't checked above
}

// rowToCheck returns the row of one volume that could keep a task from starting at its home, or nil.
func (l *Ledger) rowToCheck(h *Home, n *need) *api.Volume {
	if row := rowOn(n.firm, h.Node); row != nil {
		return row
	}
	// Without a firm row, the task gets whichever copy the node has. That only matters if the copy is faulty, as the
	// agent would refuse it. idOn fills in the node's placeholders; "" is the name to use if the node was removed.
	row := l.copyOn(l.idOn(h.svc.Stack, n.Data, h.Node, ""), h.Node)
	if row != nil && isFaulty(row) {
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
		// HoldsData includes faulty and busy rows. Exists adds a copy that was empty, but may have data by now.
		if isOfNamesake && (row.Exists || HoldsData(row)) {
			return l.problem(row)
		}
	}
	return nil
}

// awaitChoice returns the wait for an operator to choose between rows. unused says that some of them have no users.
func (l *Ledger) awaitChoice(rows []*api.Volume, unused bool) *api.Phrase {
	// If all copies are gone, none can be adopted, so it would be useless to advise that.
	if !slices.ContainsFunc(rows, l.isPresent) {
		if why := l.problem(rows[0]); why != nil {
			return why
		}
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

// isPresent reports whether a row's data is on a node of the cluster, which may be down.
func (l *Ledger) isPresent(row *api.Volume) bool {
	return !row.Missing && l.view.Node(row.NodeId) != nil
}

// awaitAdoption returns a wait if a task's own copy is gone and another node has an unowned one, which an operator has
// probably put there in its place. Otherwise it returns nil.
func (l *Ledger) awaitAdoption(h *Home, n *need, own *api.Volume) *api.Phrase {
	if l.isPresent(own) {
		return nil
	}
	for _, row := range l.Rows(h.svc.Stack, n.Data) {
		if row.Unowned && row.Key() != own.Key() {
			return phrase.VolumePutBack(row.Id, l.NodeName(own), l.NodeName(row))
		}
	}
	return nil
}

// problem returns why no task can start on a row, or nil.
func (l *Ledger) problem(row *api.Volume) *api.Phrase {
	if why := l.nodeProblem(row); why != nil {
		return why
	}
	return Fault(l.view, row)
}

// nodeProblem returns the wait for a row whose node is down or was removed, or nil.
func (l *Ledger) nodeProblem(row *api.Volume) *api.Phrase {
	if !l.recorded {
		return nil // the commands that these waits advise don't work yet, so the scheduler gives the reason
	}
	node := l.view.Node(row.NodeId)
	if node == nil {
		return Lost(l.view, row, phrase.VolumeOnRemovedNode(row.Id, row.NodeName))
	}
	if node.Status == api.NodeDown {
		return Lost(l.view, row, phrase.VolumeOnDownNode(row.Id, node.Name))
	}
	return nil
}

// Lost returns the wait for a row whose data is missing or out of reach. It names the best way to get the data back.
// If there is none, it is just why.
func Lost(v state.View, row *api.Volume, why *api.Phrase) *api.Phrase {
	if isBeforeCommit(row) && volumeop.Of(row.Operation).Restores {
		return phrase.AwaitsCommit(volumeop.Of(row.Operation).Noun, row.Id) // the data is already on its way back
	}
	isNodeDown := v.Node(row.NodeId).GetStatus() == api.NodeDown

	// The peers of a replica have newer data than any backup, so a backup isn't mentioned.
	if v.CanRefill(row) {
		switch {
		case row.Missing:
			return why // the texts below are about a lost node
		case isNodeDown:
			return phrase.ReplicaOnDownNode(row.Id, row.NodeName)
		default:
			return phrase.ReplicaLost(row.Id, row.NodeName)
		}
	}
	if !v.HasBackup(row.Id) {
		return why
	}
	if isNodeDown {
		return phrase.BackedUp(row.Id, why) // the node may return, so this only mentions the backup
	}
	return phrase.Recoverable(row.Id, why) // this advises `orch volume recover`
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
	case row.Missing && row.Kind != api.VolumeManaged: // imports and restores only fill managed volumes
		return phrase.UnmanagedMissing(row.Id, node)
	case row.Missing:
		return Lost(v, row, phrase.VolumeMissing(row.Id, node))
	case state.IsUnfilled(row) && row.Busy(): // a restore has created it, and is still filling it
		return phrase.AwaitsVolumeOperation(row.Id)
	case state.IsUnfilled(row) && row.Operation.RunSubject == row.Id: // that restore has ended without data
		return phrase.VolumeUnfilled(row.Id, row.Id, node)
	case state.IsUnfilled(row): // the same, from the backup of another volume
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
