package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// Placed is what follows from a task's node.
type Placed struct {
	Generations map[string]uint64 // as in api.Task
	Keys        []string          // of the rows that have to be stored before or with the placement; see Ledger.Take
	Found       bool              // the slot got data that no slot used
}

// Unfit returns why a node, by its id, can't take a task, or nil: it has a copy that the task would have to use and
// can't, or its agent is too old to leave the one in its trash alone.
func (l *Ledger) Unfit(h *Home, node string) *api.Phrase {
	for _, n := range h.needs {
		id := l.idOn(h.svc.Stack, n.Data, node, "")
		switch row := l.on(id, node); {
		case row != nil && (isFaulty(row) || isMoving(row) && !lists(row, h.slot)),
			row == nil && l.awaitsHost(id, l.view.Node(node)):
			return phrase.HasUnusableCopy(id)
		case row == nil && n.Kind == api.VolumeManaged && state.AgentSet(l.view.Node(node)) < state.RecordsVolumes &&
			rowOn(only(l.copiesOf(id).trash, blocksFirstName), node) != nil:
			return phrase.HasOlderOrch("generations of volumes")
		}
	}
	return nil
}

// awaitsHost reports whether a removed node with the name of this one had data of a volume. The host may be about to
// report that data, and a new row would be in its way.
func (l *Ledger) awaitsHost(id string, node *api.Node) bool {
	return slices.ContainsFunc(l.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		if gone.Name != node.GetName() {
			return false
		}
		return l.on(id, gone.Id).GetExists()
	})
}

// Overtaken returns a wait if a task would create data on a node although a task of another service has created it
// elsewhere in this pass. If their releases differ, no group ties them. The next pass sees that row.
func (l *Ledger) Overtaken(h *Home, node string) *api.Phrase {
	if h.groups == nil {
		return nil
	}
	for _, n := range h.needs {
		id := l.idOn(h.svc.Stack, n.Data, node, "")
		first := l.creators[id]
		if first != nil && first.svc.Id != h.svc.Id && l.on(id, node) == nil && !h.groups.IsPerNode(n.Name) {
			_, name := spec.SplitServiceID(first.user)
			return phrase.AwaitsAnchorNode(name)
		}
	}
	return nil
}

// Record notes that a task gets a node: its slot is listed in the rows there, which are created if necessary.
func (l *Ledger) Record(h *Home, node string) (p Placed) {
	if !l.recorded {
		return p
	}
	for _, n := range h.needs {
		id := l.idOn(h.svc.Stack, n.Data, node, "")
		row := l.on(id, node)
		if row == nil {
			row = l.create(id, n.Data, h.svc, node, l.freeGeneration(id, n.Data, h.svc, node))
			if h.groups != nil && l.creators[id] == nil {
				l.creators[id] = h
			}
		}
		p.Found = p.Found || n.unused
		if !lists(row, h.slot) || !lists(row, h.user) {
			row = l.edit(row)
			addSlot(row, h.slot)
			addSlot(row, h.user)
			l.succeed(h, n, row)
			l.describe(row, n.Data, h.svc)
		}
		for _, left := range n.loose {
			if left.NodeId != node && !l.deleted[left.Key()] && (n.shared || lists(left, h.slot)) {
				row = l.edit(row)
				l.leave(h, n, l.edit(left), row)
			}
			p.Keys = append(p.Keys, left.Key())
		}
		if p.Keys = append(p.Keys, row.Key()); row.Generation > 0 {
			if p.Generations == nil {
				p.Generations = map[string]uint64{}
			}
			p.Generations[id] = row.Generation
		}
	}
	return p
}

func (l *Ledger) create(id string, d spec.Data, svc *api.Service, node string, generation uint64) *api.Volume {
	c := l.copiesOf(id)
	row := &api.Volume{
		Id: id, Number: c.number, Kind: d.Kind, Runtime: svc.Spec.Task.GetRuntime(), NodeId: node,
		NodeName: l.view.Node(node).GetName(), Generation: generation, OnRemove: d.OnRemove,
		PerNode: svc.Spec.Mode == api.ModeGlobal,
	}
	if c.isFirst() {
		row.Formerly = d.Formerly
	}
	c.number++
	l.changed[row.Key()], c.live[node] = row, row
	return row
}

// freeGeneration returns the generation of a new row. It is 0, which has the documented name, unless the node has that
// name in the trash, or a removed node may come back with it and be mistaken for this one.
func (l *Ledger) freeGeneration(id string, d spec.Data, svc *api.Service, node string) uint64 {
	if d.Kind != api.VolumeManaged {
		return 0
	}
	c, n := l.copiesOf(id), l.view.Node(node)
	confusable := func(row *api.Volume) bool {
		return row.NodeId == node || l.view.Node(row.NodeId) == nil && state.AgentSet(n) >= state.RecordsVolumes &&
			(svc.Spec.Mode != api.ModeGlobal || row.NodeName == n.GetName())
	}
	// A host that has just joined may be about to report a generation 0 that was replaced long ago. Global services
	// otherwise keep the documented name on new nodes, so for them only the name of a removed node counts.
	isBack := slices.ContainsFunc(l.view.Cluster().GetRemoved(), func(gone *api.RemovedNode) bool {
		return gone.Name == n.GetName()
	})
	replaced := c.generation > 1 && (svc.Spec.Mode != api.ModeGlobal || isBack) &&
		state.AgentSet(n) >= state.RecordsVolumes
	if replaced || slices.ContainsFunc(only(c.trash, blocksFirstName), confusable) {
		return c.generation
	}
	for _, row := range c.live {
		if row.Exists && confusable(row) || row.Busy() && row.Operation.Target == node {
			return c.generation
		}
	}
	return 0
}

// succeed takes the slots off a row whose place a task's slot has taken, as after a service was renamed.
func (l *Ledger) succeed(h *Home, n *need, row *api.Volume) {
	if h.groups == nil {
		return
	}
	row.Slots = slices.DeleteFunc(row.Slots, func(slot string) bool {
		service, key := splitSlot(slot)
		return slot != h.slot && key == h.key && !h.groups.uses(service, key, n.Name) &&
			!slices.ContainsFunc(l.view.TasksIn(slot), state.Live)
	})
}

// leave takes a slot off a row without data, as its task goes to another node. The slots that share it come along.
func (l *Ledger) leave(h *Home, n *need, left, to *api.Volume) {
	if n.shared && !left.Exists {
		for _, slot := range left.Slots {
			if service, _ := splitSlot(slot); h.groups.services[service].GetMode() != api.ModeGlobal {
				addSlot(to, slot)
			}
		}
	}
	if twin := state.OtherKey(h.slot); lists(left, twin) {
		addSlot(to, twin)
	}
	left.Slots = slices.DeleteFunc(left.Slots, func(slot string) bool { return lists(to, slot) })
	if len(left.Slots) == 0 && !left.Exists {
		l.deleted[left.Key()] = true
		delete(l.copiesOf(left.Id).live, left.NodeId)
	}
}
