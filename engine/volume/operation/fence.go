package operation

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A recovery doesn't wait for its source. Until the commit it changes nothing there, and after it the source's tasks
// are lost and its data is in the trash.

// isSourceLost reports whether the operation is a recovery from a node that is down or removed.
func (r *run) isSourceLost() bool { return volumeop.IsFenced(r.op, r.view.Node(r.op.Source)) }

// returnedData returns where the data that a recovery is about to replace has turned up again, or nil. A host that has
// joined again has a new id, and its copy a row of its own.
func (r *run) returnedData() *api.Phrase {
	if !r.kind.Fences {
		return nil
	}
	for _, row := range r.rows {
		copies := current(r.view, row.Id)
		if i := slices.IndexFunc(copies, func(c *api.Volume) bool {
			rejoined := len(c.Slots) == 0 && c.Generation == row.Generation && c.Exists && !c.Empty &&
				(c.Mark == row.Mark || c.NodeName == row.NodeName)
			return (c.Number == row.Number || rejoined) && !IsLost(r.view, c)
		}); i >= 0 {
			return phrase.DataReturned(row.Id, copies[i].NodeName)
		}
	}
	return nil
}

// IsLost reports whether a row's data is missing or out of reach.
func IsLost(v state.View, row *api.Volume) bool {
	return row.Missing || v.Node(row.NodeId).GetStatus() != api.NodeUp
}

// giveUpTasks ends the tasks that the successors replace, in the entry of the commit. That includes those which must
// not run twice: the operator has answered for their host.
func (r *run) giveUpTasks() {
	for _, t := range r.tasks(func(t *api.Task) bool { return state.Live(t) && t.Operation != r.op.Id }) {
		if t.NodeId == r.op.Source || t.NodeId == "" && !r.isJob(t) && r.view.NeedsSuccessor(r.op, t.SlotId) {
			r.changes.Change = append(r.changes.Change, &api.TaskChange{
				Id: t.Id, Lost: t.NodeId != "", Desired: api.TaskDesired_TASK_DESIRED_STOP,
				StopReasonPhrase: phrase.RecoveredOn(r.rows[0].Id, r.target()),
			})
		}
	}
}
