package volume

import (
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// How Adopt and Undelete "choose" a copy, which makes it the data that tasks use. Its rivals are the live copies that
// it replaces, and rivals.go finds them. A row lists the slots whose data it has, so choosing moves slots between rows.
//
// For example, the volume of db.1 was moved from node a to node b, and an operator undeletes the copy on a. That row
// leaves the trash and gets db.1, and the rival on b goes to the trash. Only rows change here. The control loop then
// replaces the task, which no longer matches them.

// withSameOperation takes copies of one volume that went to the trash together. If an operation has put them there, it
// adds the other rows that the operation has replaced, so that a database's data doesn't return without its log.
func withSameOperation(v state.View, rows []*api.Volume) []*api.Volume {
	first := rows[0]
	operation := first.Trash.GetOperation()
	if operation == "" {
		return rows
	}
	others := filter(v.TrashedVolumes(), func(other *api.Volume) bool {
		// This leaves out first itself, and its other generations on that node, where only one copy can be live.
		hasSamePlace := other.Id == first.Id && other.NodeId == first.NodeId
		return other.Trash.Operation == operation && !hasSamePlace
	})
	return slices.Concat(rows, others)
}

func (e *edit) chooseAll(rows []*api.Volume, by string) error {
	for _, row := range rows {
		if err := e.choose(row, by); err != nil {
			return err
		}
	}
	return nil
}

// choose makes a copy the data of its own slots and of its rivals' slots. chosen is the view's row, and isn't changed.
func (e *edit) choose(chosen *api.Volume, by string) error {
	if !isRetained(chosen) {
		return refuse(state.InUse, "volume %q on node %q is being purged, which can't be undone",
			chosen.Id, chosen.NodeName)
	}
	if err := checkComplete(chosen); err != nil { // it refuses a snapshot that isn't filled
		return err
	}
	rivals, err := e.rivals(chosen)
	if err != nil {
		return err
	}
	if err := checkCanReplace(e.view, chosen, rivals); err != nil {
		return err
	}

	row := e.modify(chosen)
	row.Trash = nil
	e.markChosen(row)
	for _, rival := range rivals {
		if !e.isTouched(rival.Key()) { // otherwise this edit has already chosen or replaced it
			e.replace(rival, chosen, by)
		}
	}
	slices.Sort(row.Slots) // replace has appended the rivals' slots
	row.Slots = slices.Compact(row.Slots)
	return nil
}

// rivals returns the live copies whose place a chosen one takes.
func (e *edit) rivals(chosen *api.Volume) ([]*api.Volume, error) {
	if e.replacesAll { // `orch volume adopt --only`
		return otherLiveCopies(e.view, chosen), nil
	}
	return rivalsOf(e.view, chosen)
}

// markChosen records an operator's decision for a row, which settles any doubt after a restore of the cluster.
func (e *edit) markChosen(row *api.Volume) {
	row.ChosenAt = timestamppb.New(e.now)
	row.Outdated = false
	row.Restored = false
}

// takeOwnership turns an unowned row into an adopted one, which is assumed to have data until its node reports.
func takeOwnership(row *api.Volume) {
	// If the unowned volume has appeared in place of the cluster's own, the row still has the mark of the lost
	// directory. unknownMark drops that, but still keeps an empty directory from being accepted as the data.
	if hadFiles(row) && row.Mark != "" {
		row.Mark = unknownMark
	}
	row.Unowned = false
	row.Adopted = true
	row.Exists = true
	row.Empty = false
}

// replace gives the slots of a rival to the chosen copy. The rival goes to the trash, unless slots stay with it. Both
// arguments are the view's rows, so chosen still has its old slots and its Trash. e.modify returns the clone that
// collects a row's changes.
func (e *edit) replace(rival, chosen *api.Volume, by string) {
	row := e.modify(chosen)
	staying := e.stayingSlots(rival, chosen)
	if moving := without(rival.Slots, staying); len(moving) > 0 {
		// PerNode means that only global services use a row. That must hold for its old slots and for the new ones.
		hadReplicas := len(row.Slots) > 0 && !row.PerNode
		row.PerNode = rival.PerNode && !hadReplicas
		row.Slots = append(row.Slots, moving...)
		row.OnRemove = rival.OnRemove
	}

	// The rival stays live if a slot still needs it, unless it is missing, outdated or unowned (isSound). Its node may
	// be down. Then only global slots are staying, which wait for their node and keep their copy there.
	isDeclared := func(id string) bool { return state.Declared(e.view.Slot(id)) }
	if isSound(rival) && slices.ContainsFunc(staying, isDeclared) {
		remaining := e.modify(rival)
		remaining.Slots = staying
		remaining.PerNode = areAllGlobal(e.view, staying)
		return
	}

	// If this undoes an operation, the rivals get its id, so that a second Undelete brings them back together.
	operation := chosen.Trash.GetOperation()
	replaced := e.trash(rival, phrase.TrashReplaced(row.Generation, row.NodeName), by)
	replaced.Trash.Operation = operation
	// If the rival is out of reach, its time in the trash starts again once its node reports it.
	replaced.Trash.Unseen = !isNodeUp(e.view, rival.NodeId)
	if operation != "" && rival.NodeId != row.NodeId {
		e.returnFolders(operation, rival.NodeId, row.NodeId)
	}
}

// stayingSlots returns the slots of a rival that don't go to the chosen copy: those of global services, which can't
// leave their node, and replicas that keep their own copy.
func (e *edit) stayingSlots(rival, chosen *api.Volume) (staying []string) {
	if rival.NodeId == chosen.NodeId {
		return nil // a node has only one live copy
	}
	services := e.servicesThatKeep(rival, chosen)
	for _, id := range rival.Slots {
		owner, _ := state.TwinOf(id) // a twin goes where its slot does
		if slices.Contains(chosen.Slots, owner) {
			continue // the chosen copy has this slot's data
		}
		slot := e.view.Slot(owner)
		keepsOwnCopy := state.Declared(slot) && slices.Contains(services, slot.ServiceId)
		if keepsOwnCopy || isGlobalSlot(e.view, id) {
			staying = append(staying, id)
		}
	}
	return staying
}

// servicesThatKeep returns the ids of the services whose replicas stay on a rival, unless the chosen copy lists them.
// For example, if web.1 and web.2 share the rival and the chosen copy is an older one of web.1, web.2 stays. A rival is
// in doubt if its node isn't up, or it is missing, outdated or unowned.
func (e *edit) servicesThatKeep(rival, chosen *api.Volume) []string {
	groups := groupsOf(e.view, chosen)
	// No replica stays after --only, if the volume is meant to have one copy, or if tasks can't use the rival.
	if e.replacesAll || servesAllSlots(groups, chosen) || isInDoubt(e.view, rival) {
		return nil
	}
	services := servicesOf(e.view, chosen.Slots)
	if len(services) == 0 {
		return nil // the chosen copy is no service's own, so it gets all of the rival's replicas
	}
	if groups.IsPerNode(chosen.Name()) {
		return servicesOf(e.view, rival.Slots) // other services have their own copies, too
	}
	return services
}

// returnFolders sends the folders and external volumes that a move has brought to a node back with the managed
// volumes. They have no rows in the trash, but the move has left their files on the old node.
func (e *edit) returnFolders(operation, from, to string) {
	for _, old := range e.view.VolumesAt(from) { // this includes rows that are still on their way to that node
		wasMoved := old.Kind != api.VolumeManaged && old.Operation.GetId() == operation && old.NodeId == from
		if !wasMoved || old.InTrash() || e.hasCopyOn(old.Id, to) {
			continue
		}
		row := e.modify(old)
		row.Mark = "" // it was the mark on the other host
		row.Missing = false
		row.Outdated = false
		row.ChosenAt = timestamppb.New(e.now)
		e.relocate(row, e.view.Node(to)) // checkCanReplace has checked that this node exists
	}
}
