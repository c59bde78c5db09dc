package operation

import (
	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/state/presence"
)

// A recovery restores lost data from a backup. Its source is the node that had the data, which usually is down and
// can't stop its tasks. So the commit fences that node off: it marks the old tasks as lost, and puts the old copy into
// the trash. Before the commit nothing changes there, so if the data turns up in time, the recovery fails and the tasks
// go on.

// isSourceLost reports whether the operation is a recovery from a node that is down or removed.
func (r *runner) isSourceLost() bool { return volumeop.IsFenced(r.op, r.view.Node(r.op.Source)) }

// returnedData returns where the data that a recovery is about to replace has turned up again, or nil.
func (r *runner) returnedData() *api.Phrase {
	if !r.isRecovery() {
		return nil
	}
	for _, row := range r.rows {
		for _, c := range liveCopies(r.view, row.Id) {
			isSameData := c.Number == row.Number || isRejoinedCopy(c, row)
			if isSameData && !IsLost(r.view, c) {
				return phrase.DataReturned(row.Id, c.NodeName)
			}
		}
	}
	return nil
}

// isRejoinedCopy reports whether a copy is the data of a lost row, on a host that has joined again. That host has a
// new id, so its copy has got a row of its own, without slots.
func isRejoinedCopy(c, lost *api.Volume) bool {
	hasFiles := c.Exists && !c.Empty
	if !hasFiles || len(c.Slots) > 0 || c.Generation != lost.Generation {
		return false
	}
	return c.Mark == lost.Mark || c.NodeName == lost.NodeName
}

// IsLost reports whether a row's data is missing or out of reach.
func IsLost(v state.View, row *api.Volume) bool {
	return row.Missing || presence.Check(v, row.NodeId, presence.Need{}) != nil
}

// giveUpTasks ends the tasks that the successors replace, in the entry of the commit. That includes those which must
// not run twice: by asking for a recovery, the operator has declared their host gone.
func (r *runner) giveUpTasks() {
	for _, t := range r.tasks(r.isReplacedByRecovery) {
		r.changeTask(&api.TaskChange{
			Id:               t.Id,
			Lost:             t.NodeId != "", // a task without a node has never run
			Desired:          api.TaskDesired_TASK_DESIRED_STOP,
			StopReasonPhrase: phrase.RecoveredOn(r.rows[0].Id, r.targetName()),
		})
	}
}

// isReplacedByRecovery reports whether the commit has to give up a task, to make way for its slot's successor.
func (r *runner) isReplacedByRecovery(t *api.Task) bool {
	isSuccessor := t.Operation == r.op.Id
	if isSuccessor || !state.Live(t) {
		return false
	}
	if t.NodeId != "" {
		return t.NodeId == r.op.Source
	}
	// The task is waiting for a node. If its slot gets no successor, it stays, and is placed after the commit.
	return !r.isJob(t) && r.view.NeedsSuccessor(r.op, t.SlotId)
}
