package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The last step of placement: the scheduler has chosen a node, and the rows have to say so. A row lists the slots whose
// data it has. So for each volume of the task, Record adds the slot to the row on that node, and takes it off the rows
// that it has left.
//
// For example, db.1 was first placed on node a, but never started there. Its row on a is "loose", as it has no data. If
// the next task goes to b, Record creates a row on b, and deletes the one on a.
//
// h.slot is the slot that owns the data, such as web.2. h.taskSlot is the same, or its twin web.2+ in a surge.
// h.wasSearched is false if the slot just stays with its data, or is global. Otherwise, the search has filled in n.firm
// and n.loose for each volume n: the rows with and without data that the task could get (candidates.go).

// Placed is what follows from a task's node.
type Placed struct {
	Generations map[string]uint64 // as in api.Task
	Keys        []string          // of the rows that have to be stored before or with the placement; see Ledger.Take
	Found       bool              // the slot got data that no slot used
	Left        []state.Writing   // tasks that must not start any more, as their slots have left their rows
}

// Record notes that a task gets a node: its slot is listed in the rows there, which are created if necessary. If the
// slot would pass over a copy that is due to it, Record changes nothing and returns a wait.
func (l *Ledger) Record(h *Home, node string) (Placed, *api.Phrase) {
	if wait := l.checkNoneIsPassedOver(h, node); wait != nil {
		return Placed{}, wait
	}
	if !l.recorded {
		return Placed{}, nil // no rows are stored until all engines are upgraded
	}
	// The view doesn't have this task's node yet, but dropFormerSlots must not take its slot off a row.
	l.placedSlots[h.slot] = true
	l.placedSlots[h.taskSlot] = true

	var placed Placed
	for _, n := range h.needs {
		row := l.giveRow(h, n, node)
		if n.unused { // the slot takes over a copy that no slot was using
			placed.Found = true
			l.leaveOlderCopies(h, n, node, &placed)
		}
		l.leaveLooseRows(h, n, row, &placed)
		placed.Keys = append(placed.Keys, row.Key())
		if row.Generation > 0 { // a missing entry means 0
			if placed.Generations == nil {
				placed.Generations = map[string]uint64{}
			}
			placed.Generations[row.Id] = row.Generation
		}
	}
	return placed, nil
}

// giveRow lists a task's slot in the row of one of its volumes on a node, and returns that row, which may be new.
func (l *Ledger) giveRow(h *Home, n *need, node string) *api.Volume {
	id := l.idOn(h.svc.Stack, n.Data, node, "")
	row := l.copyOn(id, node)
	if row == nil {
		row = l.createRow(id, n.Data, h.svc, node, l.freeGeneration(id, n.Data, h.svc, node))
	}
	// The later tasks of this pass have to see that the row is in use. givenRows tells them that it is about to get
	// data. A survey caches who uses each copy according to one release, so all surveys of the volume need the update.
	if h.wasSearched() {
		l.givenRows[row.Key()] = true
		for _, s := range l.surveys[api.VolumeID(h.svc.Stack, n.Name)] {
			s.addUser(row, h.svc.Name)
		}
	}
	if listsSlot(row, h.slot) && listsSlot(row, h.taskSlot) {
		return row
	}
	row = l.edit(row)
	addSlot(row, h.slot)
	addSlot(row, h.taskSlot)
	if h.wasSearched() {
		l.dropFormerSlots(h, n, row)
	}
	l.updateDeclaration(row, n.Data, h.svc) // last, as it derives PerNode from the slots
	return row
}

// createRow adds a row without slots for a copy that doesn't exist yet.
func (l *Ledger) createRow(id string, d spec.Data, svc *api.Service, node string, generation uint64) *api.Volume {
	row := &api.Volume{
		Id:         id,
		Kind:       d.Kind,
		Runtime:    svc.Spec.Task.GetRuntime(),
		NodeId:     node,
		NodeName:   l.view.Node(node).GetName(),
		Generation: generation,
		OnRemove:   d.OnRemove,
		PerNode:    svc.Spec.Mode == api.ModeGlobal,
	}
	// If the volume has never existed, the agent looks for it under its former names before it creates an empty one.
	if l.copiesOf(id).isNew() {
		row.Formerly = d.Formerly
	}
	l.add(row)
	return row
}

// freeGeneration returns the generation of a new row on a node. It is 0, which has the documented name, unless other
// data with that name could be mistaken for the new copy.
func (l *Ledger) freeGeneration(id string, d spec.Data, svc *api.Service, nodeID string) uint64 {
	if d.Kind != api.VolumeManaged {
		return 0 // folders and external volumes have no generations
	}
	c := l.copiesOf(id)
	node := l.view.Node(nodeID)
	isGlobal := svc.Spec.Mode == api.ModeGlobal

	// A generation 0 that was replaced long ago may still be on a host. Global services keep the documented name, and
	// older agents know no other.
	wasReplaced := c.nextGeneration > 1 // some row or operation has a generation above 0
	if wasReplaced && !isGlobal && state.KnowsRows(node) {
		return c.nextGeneration
	}
	// Otherwise generation 0 is free, unless another copy is on this node, or could turn up as this one's double.
	mayBeMistaken := func(row *api.Volume) bool {
		if row.NodeId == nodeID {
			return true
		}
		if l.view.Node(row.NodeId) != nil {
			return false // the copy is known to be on another node
		}
		if !state.KnowsRows(node) {
			return false // an older agent can only use generation 0
		}
		// The row's node was removed, and its host may come back with the copy. A global service has a copy on each
		// node anyway, so only one with the same name matters.
		return !isGlobal || row.NodeName == node.GetName()
	}
	for _, row := range c.trash {
		// blocksFirstName only excludes a former volume (`formerly`) that was offered with a generation above 0.
		if blocksFirstName(row) && mayBeMistaken(row) {
			return c.nextGeneration
		}
	}
	for _, row := range c.live {
		isArriving := row.Busy() && row.Operation.Target == nodeID // as by a move
		if isArriving || (row.Exists && mayBeMistaken(row)) {
			return c.nextGeneration
		}
	}
	return 0
}

// dropFormerSlots takes the slots off a row whose place a task's slot has taken, as after a service was renamed. If db
// becomes pg, pg.2 is the heir of db.2, because both have the key "2".
func (l *Ledger) dropFormerSlots(h *Home, n *need, row *api.Volume) {
	isEmpty := !l.mayHaveData(row)
	row.Slots = slices.DeleteFunc(row.Slots, func(slot string) bool {
		service, key := splitSlot(slot)
		if h.groups.uses(service, key, n.Name) {
			return false // its service still mounts the volume
		}
		// A slot with another key stays, so that its own heir finds the data. If there is no data, it goes too, as its
		// heir would pass over other copies for this empty one.
		if key != h.key && !isEmpty {
			return false
		}
		hasTask := l.placedSlots[slot] || slices.ContainsFunc(l.view.TasksIn(slot), state.Live)
		return !hasTask
	})
}

// leaveOlderCopies takes a slot off its own rows on other nodes. It has such a row if constraints have chosen the copy
// of a global task instead; see addGlobalCopies.
func (l *Ledger) leaveOlderCopies(h *Home, n *need, node string, placed *Placed) {
	for _, older := range n.firm {
		if older.NodeId != node && listsSlot(older, h.slot) {
			older = l.edit(older)
			older.Slots = slices.DeleteFunc(older.Slots, func(slot string) bool { return slot == h.slot })
			placed.Keys = append(placed.Keys, older.Key())
		}
	}
}

// leaveLooseRows takes a slot off the loose rows of a volume, if it has got a row on another node.
func (l *Ledger) leaveLooseRows(h *Home, n *need, got *api.Volume, placed *Placed) {
	for _, loose := range n.loose {
		// Even if this task leaves the row alone, its placement may rely on what an earlier task of this pass has
		// changed there. The key ensures that this change isn't stored later than the task. Take skips unchanged rows.
		placed.Keys = append(placed.Keys, loose.Key())
		if loose.NodeId == got.NodeId || l.deleted[loose.Key()] {
			continue
		}
		if n.shared || listsSlot(loose, h.slot) {
			to := l.edit(got)
			from := l.edit(loose)
			placed.Left = append(placed.Left, l.moveSlots(h, n, from, to)...)
		}
	}
}

// moveSlots moves a slot from a row without data to one on another node, together with the slots that have to share
// its copy. It returns the tasks that they leave behind, which must not start any more.
func (l *Ledger) moveSlots(h *Home, n *need, from, to *api.Volume) (leftBehind []state.Writing) {
	// A shared volume has one copy. If it was never created on the old node, all of its slots come along. A copy that
	// exists is only loose if it is empty and its host fails to start tasks (isLoose). It keeps its other slots.
	if n.shared && !from.Exists {
		for _, slot := range from.Slots {
			service, _ := splitSlot(slot)
			if h.groups.Service(service).GetMode() != api.ModeGlobal { // a global service's slot can't leave its node
				addSlot(to, slot)
			}
		}
	}
	if twin := state.OtherKey(h.slot); listsSlot(from, twin) {
		addSlot(to, twin)
	}
	// At this point, the slots that move are those that both rows list: giveRow has added the task's own, and they only
	// leave the old row below.
	for _, t := range l.view.TasksOn(from.NodeId) {
		hasMoved := listsSlot(from, t.SlotId) && listsSlot(to, t.SlotId)
		if hasMoved && state.Wanted(t) && l.mounts(t, from) {
			leftBehind = append(leftBehind, state.Writing{Task: t, Data: from.Id})
		}
	}
	from.Slots = slices.DeleteFunc(from.Slots, func(slot string) bool { return listsSlot(to, slot) })
	if len(from.Slots) == 0 && !from.Exists {
		l.deleted[from.Key()] = true
		delete(l.copiesOf(from.Id).live, from.NodeId)
	}
	return leftBehind
}
