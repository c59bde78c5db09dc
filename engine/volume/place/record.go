package place

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// The last step of placement: the scheduler has chosen a node, and the rows have to say so. For each volume of the
// task, Record adds the slot to the row on that node, and takes it off the rows that it has left.
//
// For example, db.1 was first placed on node a, but never started there, so its row on a has no data. If the next task
// goes to b, Record creates a row on b, and deletes the one on a.

// Placed is what follows from a task's node.
type Placed struct {
	Generations  map[string]uint64 // as in api.Task
	Keys         []string          // of the rows that have to be stored before or with the placement; see Ledger.Take
	TookOverCopy bool              // the slot got data that no slot used
	Left         []state.Writing   // tasks that must not start any more, as their slots have left their rows
}

// addRow notes that the task runs on a row.
func (p *Placed) addRow(row *api.Volume) {
	p.Keys = append(p.Keys, row.Key())
	if row.Generation > 0 { // a missing entry means 0
		if p.Generations == nil {
			p.Generations = map[string]uint64{}
		}
		p.Generations[row.Id] = row.Generation
	}
}

// Record notes that a task gets a node: its slot is listed in the rows there, which are created if necessary. If the
// slot would start empty although there is data for it, Record changes nothing and returns a wait.
func (l *Ledger) Record(h *Home, node string) (Placed, *api.Phrase) {
	if h.search != nil {
		if wait := h.search.checkNoDataIsIgnored(node); wait != nil {
			return Placed{}, wait
		}
	}
	if !l.storesRows {
		return Placed{}, nil
	}
	l.placedSlots[h.task.dataSlot] = true
	l.placedSlots[h.task.slot] = true
	if h.search != nil {
		return h.search.record(node), nil
	}

	// The task stays with its data or is global, so it neither leaves a row nor takes another slot's place.
	var placed Placed
	for _, d := range h.task.volumes {
		row := l.ensureRow(h.task.svc, d, node)
		if !h.task.isListedIn(row) {
			row = l.listTask(h.task, row)
			l.updateDeclaration(row, d, h.task.svc)
		}
		placed.addRow(row)
	}
	return placed, nil
}

// record is Record for a task that had a choice of nodes.
func (s *search) record(node string) (placed Placed) {
	for _, c := range s.candidates {
		vol := c.volume
		row := s.ensureRow(s.task.svc, vol.Data, node)
		s.showToLaterTasks(vol, row)
		if !s.task.isListedIn(row) {
			row = s.listTask(s.task, row)
			s.dropPredecessors(vol, row)
			s.updateDeclaration(row, vol.Data, s.task.svc) // last, as it derives PerNode from the slots
		}
		if c.takesOver {
			placed.TookOverCopy = true
			s.leaveOlderCopies(c, node, &placed)
		}
		s.leaveEmptyRows(c, row, &placed)
		placed.addRow(row)
	}
	return placed
}

// ensureRow returns the live row of a service's volume on a node, which it creates if necessary.
func (l *Ledger) ensureRow(svc *api.Service, d spec.Data, node string) *api.Volume {
	id := l.idOn(svc.Stack, d, node)
	if row := l.copyOn(id, node); row != nil {
		return row
	}
	return l.createRow(id, d, svc, node, l.freeGeneration(id, d, svc, node))
}

func (t *task) isListedIn(row *api.Volume) bool {
	return listsSlot(row, t.dataSlot) && listsSlot(row, t.slot)
}

// listTask adds the slots of a task to a row, and returns the ledger's clone of that row.
func (l *Ledger) listTask(t *task, row *api.Volume) *api.Volume {
	row = l.edit(row)
	addSlot(row, t.dataSlot)
	addSlot(row, t.slot)
	return row
}

// showToLaterTasks lets the later tasks of this pass, of whichever release, see that the task uses a row.
func (s *search) showToLaterTasks(vol *taskVolume, row *api.Volume) {
	s.givenRows[row.Key()] = true
	for _, survey := range s.surveys[api.VolumeID(s.task.svc.Stack, vol.Name)] {
		survey.addUser(row, s.task.svc.Name)
	}
}

// dropPredecessors takes the slots off a row whose place the task's slot has taken, such as db.2 for pg.2 after the
// service was renamed.
func (s *search) dropPredecessors(vol *taskVolume, row *api.Volume) {
	isEmpty := s.dataIn(row) == noData
	row.Slots = slices.DeleteFunc(row.Slots, func(slot string) bool {
		service, key := splitSlot(slot)
		if s.taskGroups.uses(service, key, vol.Name) {
			return false // its service still mounts the volume
		}
		// A slot with another key stays, so that its own heir finds the data. If there is no data, it goes too, as its
		// heir would ignore other copies for this empty one.
		if key != s.task.key && !isEmpty {
			return false
		}
		// The old slot stays listed while its task still uses the row, as when db.2 is stopping.
		hasTask := s.placedSlots[slot] || slices.ContainsFunc(s.view.TasksIn(slot), state.Live)
		return !hasTask
	})
}

// leaveOlderCopies takes the slot off its own rows on other nodes. It has such a row if constraints have chosen the
// copy of a global task instead; see withNewerGlobalCopies.
func (s *search) leaveOlderCopies(c candidates, node string, placed *Placed) {
	for _, older := range c.binding {
		if older.NodeId != node && listsSlot(older, s.task.dataSlot) {
			older = s.edit(older)
			older.Slots = slices.DeleteFunc(older.Slots, func(slot string) bool { return slot == s.task.dataSlot })
			placed.Keys = append(placed.Keys, older.Key())
		}
	}
}

// leaveEmptyRows takes the slot off the empty rows on other nodes than the one that it got. For example, web.1 and
// worker.1 share a row on node a, where neither has started. If web.1 goes to b, worker.1 has to come along.
func (s *search) leaveEmptyRows(c candidates, got *api.Volume, placed *Placed) {
	for _, empty := range c.empty {
		// Even if this task leaves the row alone, its placement may rely on what an earlier task of this pass has
		// changed there. The key ensures that this change isn't stored later than the task. Take skips unchanged rows.
		placed.Keys = append(placed.Keys, empty.Key())
		if empty.NodeId == got.NodeId || s.deleted[empty.Key()] {
			continue
		}
		if !c.volume.oneCopy && !listsSlot(empty, s.task.dataSlot) {
			continue // the slot was never on it, and the slots there may keep a copy of their own
		}
		from, to := s.edit(empty), s.edit(got)
		for _, slot := range s.slotsThatComeAlong(c.volume, from) {
			addSlot(to, slot)
		}
		placed.Left = append(placed.Left, s.dropMovedSlots(from, to)...)
	}
}

// slotsThatComeAlong returns the slots that have to leave an empty row together with the task, to share its copy.
func (s *search) slotsThatComeAlong(vol *taskVolume, from *api.Volume) (slots []string) {
	// A copy that was never created moves as a whole. One that exists is only left by a task that its host fails to
	// start (isBinding), and keeps its other slots.
	allLeave := vol.oneCopy && !from.Exists
	twin := state.OtherKey(s.task.dataSlot)
	for _, slot := range from.Slots {
		service, _ := splitSlot(slot)
		canChangeNode := s.taskGroups.Service(service).GetMode() != api.ModeGlobal
		if slot == twin || (allLeave && canChangeNode) {
			slots = append(slots, slot)
		}
	}
	return slots
}

// dropMovedSlots takes the slots that newRow lists off a row, and deletes the row if nothing is left of it. It returns
// their tasks on that row, which must not start any more.
func (l *Ledger) dropMovedSlots(row, newRow *api.Volume) (leftBehind []state.Writing) {
	row = l.edit(row)
	for _, t := range l.view.TasksOn(row.NodeId) {
		isLeaving := listsSlot(row, t.SlotId) && listsSlot(newRow, t.SlotId)
		if isLeaving && state.Wanted(t) && l.mounts(t, row) {
			leftBehind = append(leftBehind, state.Writing{Task: t, Data: row.Id})
		}
	}
	row.Slots = slices.DeleteFunc(row.Slots, func(slot string) bool { return listsSlot(newRow, slot) })
	if len(row.Slots) == 0 && !row.Exists {
		l.deleted[row.Key()] = true
		delete(l.copiesOf(row.Id).live, row.NodeId)
	}
	return leftBehind
}
