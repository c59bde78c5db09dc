package control

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/schedule"
	"orch/engine/state"
	"orch/engine/state/phrase"
	"orch/engine/volume/place"
)

// Data takes part in placement twice. Before the scheduler runs, tieToData finds the task's home, which is the node
// that its volumes need or prefer. Afterwards, claimData records the chosen node in the rows of those volumes. Both use
// one ledger for the whole pass, so that two new tasks which share a volume see each other's choice.

// volumes returns the rows of volumes with the changes of this pass.
func (p *planner) volumes() *place.Ledger {
	if p.ledger == nil {
		p.ledger = place.NewLedger(p.view)
		p.homes = map[string]*place.Home{}
		p.neededRows = map[string][]string{}
	}
	return p.ledger
}

// tieToData sends the task of a request to its data. It leaves out a task that an operation prepares, which
// followOperation sends to where the data will be.
func (p *planner) tieToData(r *schedule.Request) {
	if len(r.Spec.GetMounts()) == 0 || state.IsStandby(r.Task) {
		return
	}
	ledger := p.volumes()
	// No copy of a volume is kept for a slot that this pass removes.
	ledger.Expect(p.writtenSlots())
	var home *place.Home
	if r.Service.Spec.Mode == api.ModeGlobal {
		home = ledger.GlobalHome(r.Service, r.Task, p.view.Node(r.Pin))
	} else {
		home = ledger.Home(r.Service, r.Task)
	}
	p.homes[r.Task.Id] = home // for awaitsData and claimData
	if home == nil {
		return
	}
	r.Unfit = func(node string) *api.Phrase { return ledger.Unfit(home, node) }
	// A copy exists already. If it holds no data yet, its node is only a preference (Loose).
	if home.Row != nil {
		r.Pin = home.Node
		r.PinWhy = tieOf(home)
		r.Loose = home.Loose
	}
	// A group consists of the slots that share volumes, and so have to run on one node. Beside has the global services
	// that mount those volumes. The scheduler takes all of them into account.
	if home.Group != nil || len(home.Beside) > 0 {
		r.Together = &schedule.Together{Beside: home.Beside}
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

// awaitsData returns why a task isn't placed although a node may fit, or nil.
func (p *planner) awaitsData(r schedule.Request) *api.Phrase {
	if home := p.homes[r.Task.Id]; home != nil {
		return home.Wait
	}
	return nil
}

// claimData lets a task have a node as far as its data allows, and records that node in the rows of its volumes and in
// its slot. hold is why the task has to be held in any case, or nil. A held task is prepared on its node, but only
// starts after its predecessor has stopped, so it is no second writer.
func (p *planner) claimData(pl planned, t *api.Task, node string, hold *api.Phrase) verdict {
	isHeld := t.Hold || hold != nil
	if writer := p.view.OtherWriter(t, node); writer != nil && !isHeld {
		inUse := phrase.VolumeInUse(writer.Task.Id, writer.Data)
		// Holding a task only stops its predecessor in the same slot. So the task waits without a node if the writer is
		// in another slot, as after a service was renamed. A job's task always waits, because the code that ends holds
		// (converge in package reconcile) doesn't run for jobs.
		isOfJob := t.Run > 0
		if writer.Task.SlotId != t.SlotId || isOfJob {
			return verdict{wait: inUse}
		}
		hold = inUse
	}
	home := p.homes[t.Id]
	if home == nil { // it has no data, or an operation brings the data to it
		return verdict{node: node, hold: hold, generations: p.incomingGenerations(t)}
	}
	placed, wait := p.ledger.Record(home, node)
	if wait != nil {
		return verdict{wait: wait}
	}
	// If the task didn't get the node of a loose row, its slot has left that row, along with the slots that must share
	// its copy. Their tasks on the old node must not start any more, or they would write to a second copy.
	for _, left := range placed.Left {
		pl.change(&api.TaskChange{
			Id: left.Task.Id, Desired: api.TaskDesired_TASK_DESIRED_STOP,
			StopReasonPhrase: phrase.DataReplaced(left.Data),
		})
	}
	p.neededRows[t.Id] = placed.Keys        // merge stores these rows no later than the task
	if pl.svc.Spec.Mode != api.ModeGlobal { // a global slot has its node in its key
		p.bind(pl, t.SlotId, node, placed.Found)
	}
	return verdict{node: node, hold: hold, generations: placed.Generations}
}

// rememberDataNode binds the slot of a task that waits for its data to the data's node. That is only needed after an
// upgrade, until all volumes have rows (VolumesRecorded). Until then, only slots tell where data is, and nothing else
// would remember the node once the service that had the data is gone.
func (p *planner) rememberDataNode(pl planned, t *api.Task) {
	if p.view.Cluster().GetVolumesRecorded() {
		return
	}
	if home := p.homes[t.Id]; home != nil && home.Wait != nil && home.Node != "" {
		p.bind(pl, t.SlotId, home.Node, false)
	}
}

// writtenSlots returns the slots that the plans write, by id. The result is cached: all plans exist before placement
// begins, and bind adds the slots that it writes later.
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

// bind sets the node of a slot. If the slot has found data there, it no longer counts as having abandoned its volume.
func (p *planner) bind(pl planned, id, node string, foundData bool) {
	// A slot that a plan writes anyway is changed in place. A stored slot is shared, so it is cloned and added.
	slot := p.writtenSlots()[id]
	if slot == nil {
		stored := p.view.Slot(id)
		if stored == nil {
			return
		}
		endsAbandonment := foundData && stored.Abandoned != ""
		if stored.NodeId == node && !endsAbandonment {
			return // nothing changes
		}
		slot = proto.CloneOf(stored)
		p.written[id] = slot
		pl.plan.Changes.PutSlots = append(pl.plan.Changes.PutSlots, slot)
	}
	slot.NodeId = node
	if foundData {
		slot.Abandoned = ""
	}
}

// refreshRows updates the rows of a service's volumes for changes that place no task, such as a new on_remove.
func (p *planner) refreshRows(svc *api.Service) {
	if hasMounts(svc) {
		p.volumes().RefreshRows(svc)
	}
}
