package control

import (
	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

// The move of a volume from node a (the source) to node b (the target) first prepares a held successor on b, called the
// standby. It then stops the slot's task, copies the rest of the data, and commits, which lets the standby start.

// expireOperations ends operations on volumes that have kept tasks stopped until their deadline, so that this loop
// alone can start those again. Each has an entry of its own, as it may lose a race with the commit.
func (p *planner) expireOperations(operations []string) {
	for _, id := range operations {
		if p.expired[id] {
			continue // each service that takes part reports the operation
		}
		if p.expired == nil {
			p.expired = map[string]bool{}
		}
		p.expired[id] = true
		if c := operation.Fail(p.view, id, phrase.StopTimedOut, p.now); c != nil {
			p.expirations = append(p.expirations, &api.Changes{Volumes: c})
		}
	}
}

// slotOperation is what the last operation on a slot's volumes means for a task. It is zero if there was none.
type slotOperation struct {
	row             *api.Volume // has the operation
	hasPreparedTask bool        // the operation is in progress, and the task was created for it
	// uncommittedSource is the id of the node that the slot was to leave, until the commit. After a failure, it stays
	// set until the next operation: the data is still there, so the tasks that were stopped must be able to start.
	uncommittedSource string
}

func (op slotOperation) exists() bool { return op.row != nil }

func (p *planner) operationOf(t *api.Task) slotOperation {
	row := p.view.LastOperationRow(t.SlotId)
	if row == nil {
		return slotOperation{}
	}
	return slotOperation{
		row:               row,
		hasPreparedTask:   row.Busy() && t.Operation == row.Operation.Id,
		uncommittedSource: p.view.UncommittedSource(t.SlotId),
	}
}

// pinForOperation sends an operation's own task to its target, and keeps other tasks on its source until the commit.
func (p *planner) pinForOperation(r *schedule.Request, op slotOperation) {
	if op.hasPreparedTask {
		r.Pin, r.PinWhy = op.row.Operation.Target, phrase.ItsVolume(op.row.Name())
		r.ExternalVolumes = nil // they needn't be there yet, as they come with the move
		return
	}
	if op.uncommittedSource == "" || r.Pin != "" {
		return
	}
	// A slot without data takes part because `near` ties it to one that has some. Nothing else keeps it with that one.
	// It isn't made to wait for a source that is down.
	isSourceUp := p.view.Node(op.uncommittedSource).GetStatus() == api.NodeUp
	hasData := len(p.view.DataOf(r.Task.ServiceId, r.Task.Version)) > 0
	if isSourceUp && !hasData && reconcile.IsNearAny(p.view, r.Service) {
		r.TieTo(op.uncommittedSource, phrase.ItsVolume(op.row.Name()))
	}
}

// incomingGenerations returns the generations that the volumes of a held successor will have after the commit, by
// volume id. It returns nil for other tasks. A generation tells the data that an operation brings from what was there
// before. Generation 0 is left out, as in Task.generations.
func (p *planner) incomingGenerations(t *api.Task) map[string]uint64 {
	if t.Operation == "" {
		return nil
	}
	generations := map[string]uint64{}
	// A standby is placed while its operation is in progress (see tendStandby), so this is a row of that operation.
	moved := p.view.LastOperationRow(t.SlotId)
	for _, data := range p.view.DataOf(t.ServiceId, t.Version) {
		id := api.VolumeID(moved.Stack(), data.NameFor(state.NamesOf(p.view, t)))
		row := p.view.CopyOn(id, moved.NodeId)
		generation := row.GetGeneration()
		// The row may still name another operation that has failed, and whose generation is gone.
		if row.GetOperation().GetId() == t.Operation {
			generation = row.Operation.Generation
		}
		if generation > 0 {
			generations[row.Id] = generation
		}
	}
	return generations
}
