package control

import (
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/control/reconcile"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/operation"
)

// expire ends operations on volumes that have kept tasks stopped until their deadline, so that this loop alone can
// start those again. Each has an entry of its own, as it may lose a race with the commit.
func (p *planner) expire(operations []string) {
	for _, id := range operations {
		if p.expired[id] {
			continue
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
// drained: a drain is the usual reason for a move.
func (p *planner) followOperation(r *schedule.Request) {
	t := r.Task
	row := p.view.MovedRow(t.SlotId)
	if row == nil {
		return
	}
	why := phrase.ItsVolume(row.Name())
	switch op, origin := row.Operation, p.view.Origin(t.SlotId); {
	case t.Operation == op.Id && row.Busy():
		r.Pin, r.PinWhy, r.Volumes = op.Target, why, nil // an external volume comes with the move
		r.Tolerant = op.Target == op.Source
	case origin == "":
	case r.Pin == origin:
		r.Tolerant = true
	case reconcile.IsNearAny(p.view, r.Service) && len(p.view.DataOf(t.ServiceId, t.Version)) == 0 &&
		p.view.Node(origin).GetStatus() == api.NodeUp && r.Pin == "":
		r.Pin, r.PinWhy, r.Tolerant = origin, why, true
	}
	if state.IsStandby(r.Before) { // it takes over this task's room
		r.Instead, r.InsteadSpec, r.Before, r.BeforeSpec = r.Before, r.BeforeSpec, nil, nil
	}
}

// incoming returns the generations of a held successor.
func (p *planner) incoming(t *api.Task) (all map[string]uint64) {
	if t.Operation == "" {
		return nil
	}
	all = map[string]uint64{}
	row := p.view.MovedRow(t.SlotId)
	for _, d := range p.view.DataOf(t.ServiceId, t.Version) {
		c := p.view.CopyOn(api.VolumeID(row.Stack(), d.NameFor(state.NamesOf(p.view, t))), row.NodeId)
		g := c.GetGeneration()
		if c.GetOperation().GetId() == t.Operation { // another one may have failed, and its generation is gone
			g = c.Operation.Generation
		}
		if g > 0 {
			all[c.Id] = g
		}
	}
	return all
}

// operation marks the slots that a change of a volume's row concerns: those that have their data in it, and those that
// take part in its operation.
func (d *Dirty) operation(v state.View, before any, row *api.Volume) {
	was, _ := before.(*api.Volume)
	for _, id := range slices.Concat(was.GetSlots(), row.Slots, row.Operation.GetSlots()) {
		service, _, _ := strings.Cut(id, ".")
		if v.Service(service) != nil {
			d.services[service] = true
			d.focus[service].Touch(id)
		}
	}
}

// waitsForOthers marks the slots of an operation that stops its tasks, when a task in one of them changes.
func (d *Dirty) waitsForOthers(v state.View, t *api.Task) {
	if row := v.MovedRow(t.SlotId); row.GetOperation().Halts() {
		d.operation(v, nil, row)
	}
}
