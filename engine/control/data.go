package control

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Data takes part in placement twice. Before the scheduler runs, homeOf finds the task's home, which is the node
// that its volumes need or prefer. Afterwards, claimData records the chosen node in the rows of those volumes. Both use
// one ledger for the whole pass, so that two new tasks which share a volume see each other's choice.

// volumes returns the rows of volumes with the changes of this pass.
func (p *planner) volumes() *place.Ledger {
	if p.ledger == nil {
		p.ledger = place.NewLedger(p.view)
	}
	return p.ledger
}

// homeOf returns where the data of a request's task is. It returns nil for a task without data, and for a standby,
// whose data has yet to arrive.
func (p *planner) homeOf(r schedule.Request) *place.Home {
	if len(r.Spec.GetMounts()) == 0 || state.IsStandby(r.Task) {
		return nil
	}
	ledger := p.volumes()
	// No copy of a volume is kept for a slot that this pass removes.
	ledger.Expect(p.writtenSlots())
	if r.Service.Spec.Mode == api.ModeGlobal {
		return ledger.GlobalHome(r.Service, r.Task, p.view.Node(r.Pin))
	}
	return ledger.Home(r.Service, r.Task)
}

// sendToData restricts a request to the nodes that its task's home allows.
func (p *planner) sendToData(r *schedule.Request, home *place.Home) {
	ledger := p.volumes()
	r.Unfit = func(node string) *api.Phrase { return ledger.Unfit(home, node) }
	if home.Row != nil { // a copy exists already
		r.Pin = home.Node
		r.PinWhy = tieOf(home)
		r.PinIsOptional = home.NodeIsOptional
	}
	if !r.IsTied() {
		r.Apart = p.apartFor(*r)
	}
	// A group consists of the slots that share volumes, and so have to run on one node.
	if home.Group != nil || len(home.Globals) > 0 {
		r.Together = &schedule.Together{Globals: home.Globals}
	}
	if home.Group != nil {
		r.Together.ID = api.VolumeID(r.Service.Stack, home.Group.Shared[0])
		r.Together.Services, r.Together.Slots = home.Group.Services()
	}
}

// tieOf returns what ties a task to its home.
func tieOf(home *place.Home) *api.Phrase {
	switch {
	case !home.Own: // it follows a volume of another slot in its group
		return phrase.DataOfItsGroup(home.Row.Name())
	case home.Row.Kind == api.VolumeFolder:
		return phrase.ItsFolder(home.Row.Name())
	}
	return phrase.ItsVolume(home.Row.Name())
}

// whyAwaitData returns why a task with this home, which may be nil, isn't placed although a node may fit; or nil.
func whyAwaitData(home *place.Home) *api.Phrase {
	if home == nil {
		return nil
	}
	return home.Wait
}

// claimData lets a task have a node as far as its data allows, and records that node in the rows of its volumes and in
// its slot. hold is why the task has to be held in any case, or nil. A held task is prepared on its node, but only
// starts after its predecessor has stopped, so it is no second writer.
func (p *planner) claimData(pl placement, node string, hold *api.Phrase) verdict {
	t := pl.task
	isHeld := t.Hold || hold != nil
	if writer := p.view.OtherWriter(t, node); writer != nil && !isHeld {
		inUse := phrase.VolumeInUse(writer.Task.Id, writer.Data)
		// Holding a task only stops its predecessor in the same slot. So the task waits without a node if the writer is
		// in another slot, as after a service was renamed. A job's task always waits, because the code that ends holds
		// (advanceHeld in package reconcile) doesn't run for jobs.
		isOfJob := t.Run > 0
		if writer.Task.SlotId != t.SlotId || isOfJob {
			return verdict{wait: inUse}
		}
		hold = inUse
	}
	if pl.home == nil { // it has no data, or an operation brings the data to it
		return verdict{node: node, hold: hold, generations: p.incomingGenerations(t)}
	}
	placed, wait := p.volumes().Record(pl.home, node)
	if wait != nil {
		return verdict{wait: wait}
	}
	// If the task didn't get the node of a row without data, its slot has left that row, along with the slots that must
	// share its copy. Their tasks on the old node must not start any more, or they would write to a second copy.
	for _, left := range placed.Left {
		pl.change(&api.TaskChange{
			Id: left.Task.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP,
			StopReasonPhrase: phrase.DataReplaced(left.Data),
		})
	}
	p.neededRows[t.Id] = placed.Keys
	if pl.svc.Spec.Mode != api.ModeGlobal { // a global slot has its node in its key
		p.setSlotNode(pl, node)
		if placed.TookOverCopy {
			p.clearAbandoned(pl)
		}
	}
	return verdict{node: node, hold: hold, generations: placed.Generations}
}

// writtenSlots returns the slots that the plans write, by id. The result is cached: all plans exist before placement
// begins, and editSlot adds the slots that it writes later.
func (p *planner) writtenSlots() map[string]*api.Slot {
	if p.written == nil {
		p.written = map[string]*api.Slot{}
		for _, pl := range p.plans {
			for _, s := range pl.plan.Changes.PutSlots {
				p.written[s.Id] = s
			}
		}
	}
	return p.written
}

func (p *planner) setSlotNode(pl placement, node string) {
	if slot := p.plannedSlot(pl.task.SlotId); slot != nil && slot.NodeId != node {
		p.editSlot(pl).NodeId = node
	}
}

// clearAbandoned records that a slot has data again after it had abandoned its volume.
func (p *planner) clearAbandoned(pl placement) {
	if p.plannedSlot(pl.task.SlotId).GetAbandoned() != "" {
		p.editSlot(pl).Abandoned = ""
	}
}

// plannedSlot returns a slot with the changes of this pass, or nil.
func (p *planner) plannedSlot(id string) *api.Slot {
	return cmp.Or(p.writtenSlots()[id], p.view.Slot(id))
}

// editSlot returns the copy of a task's slot that its plan writes, after adding it if there is none.
func (p *planner) editSlot(pl placement) *api.Slot {
	id := pl.task.SlotId
	written := p.writtenSlots()
	if written[id] == nil {
		written[id] = proto.CloneOf(p.view.Slot(id))
		pl.plan.Changes.PutSlots = append(pl.plan.Changes.PutSlots, written[id])
	}
	return written[id]
}

// refreshRows updates the rows of a service's volumes for changes that place no task, such as a new on_remove.
func (p *planner) refreshRows(svc *api.Service) {
	if hasMounts(svc) {
		p.volumes().RefreshRows(svc)
	}
}
