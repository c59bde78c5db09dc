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
// standby. It then stops the slot's task, copies the rest of the data, and commits, which lets the standby start. In a
// request, Pin is the only allowed node, and Tolerant accepts that node even if it is drained or paused.

// expireOperations ends operations on volumes that have kept tasks stopped until their deadline, so that this loop
// alone can start those again. Each has an entry of its own, as it may lose a race with the commit. These entries
// precede all others of the pass.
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
			p.Changes = append(p.Changes, &api.Changes{Volumes: c})
		}
	}
}

// followOperation adjusts a request for a slot that takes or took part in an operation on volumes. The held successor
// goes to the target. Until the commit, and after a failure, other tasks start where they were, even if that node is
// drained: a drain is the usual reason for a move. A row keeps its last operation, so that exception has no time limit.
func (p *planner) followOperation(r *schedule.Request) {
	t := r.Task
	row := p.view.LastOperationRow(t.SlotId)
	if row == nil {
		return
	}
	op := row.Operation
	isItsStandby := t.Operation == op.Id && row.Busy() // Busy: the operation is in progress
	if isItsStandby {
		r.Pin = op.Target
		r.PinWhy = phrase.ItsVolume(row.Name())
		r.Volumes = nil                     // an external volume needn't be there yet, as it comes with the move
		r.Tolerant = op.Target == op.Source // the data stays on its node, even if that is drained
	} else if origin := p.view.UncommittedSource(t.SlotId); origin != "" {
		p.stayAtOrigin(r, row, origin)
	}
	// The slot restarts while it has a standby, which the request has mistaken for a predecessor that may stop first
	// (Before). The two never run together, so the standby's room simply counts as free (Instead).
	if state.IsStandby(r.Before) {
		r.Instead, r.InsteadSpec = r.Before, r.BeforeSpec
		r.Before, r.BeforeSpec = nil, nil
	}
}

// stayAtOrigin lets a task start on the node that an operation hasn't taken its slot away from.
func (p *planner) stayAtOrigin(r *schedule.Request, row *api.Volume, origin string) {
	// The task's data or its anchor sends it to that node already.
	if r.Pin == origin {
		r.Tolerant = true
		return
	}
	// A pin to another node takes precedence. A task without a pin isn't made to wait for an origin that is down.
	if r.Pin != "" || p.view.Node(origin).GetStatus() != api.NodeUp {
		return
	}
	// A slot without data takes part because `near` ties it to one that has some. Nothing else keeps it with that one.
	hasData := len(p.view.DataOf(r.Task.ServiceId, r.Task.Version)) > 0
	if !hasData && reconcile.IsNearAny(p.view, r.Service) {
		r.Pin = origin
		r.PinWhy = phrase.ItsVolume(row.Name())
		r.Tolerant = true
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
