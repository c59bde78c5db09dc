package volume

import (
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// choice is an edit that makes copies the data that tasks use, for Adopt and Undelete.
//
// For example, the volume of db.1 was moved from node a to node b, and an operator undeletes the copy on a. That row
// leaves the trash and gets db.1, and its rival on b goes to the trash. Only rows change here. The control loop then
// replaces the task, which no longer matches them.
//
// Its methods take the view's rows, as they were before the command.
type choice struct {
	*edit
	by          string // the operator
	replacesAll bool   // all other copies are rivals, as with `orch volume adopt --only`

	// chooseAll sets these for the trash of the rivals, so that a second Undelete brings them back in the same way.
	operation string
	pauses    []string
}

// handover says which slots a copy has lost to a chosen one.
type handover struct {
	from  *api.Volume
	slots []string
}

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

// choose makes a copy the data of its own slots and of its rivals' slots. It returns a handover for each rival.
func (c choice) choose(chosen *api.Volume) ([]handover, error) {
	if isBeingPurged(chosen) {
		return nil, refuse(state.InUse, "volume %q on node %q is being purged, which can't be undone",
			chosen.Id, chosen.NodeName)
	}
	if err := checkNotPartialSnapshot(chosen); err != nil {
		return nil, err
	}
	rivals, err := c.rivals(chosen)
	if err != nil {
		return nil, err
	}
	if err := checkCanReplace(c.view, chosen, rivals); err != nil {
		return nil, err
	}

	row := c.modify(chosen)
	if chosen.InTrash() {
		row.Pause = nil // it is left from when the copy was last in use
	}
	row.Trash = nil
	c.markChosen(row)
	var handovers []handover
	for _, rival := range rivals {
		if !c.isTouched(rival.Key()) { // otherwise this command has already replaced it
			handovers = append(handovers, c.replace(rival, chosen))
		}
	}
	slices.Sort(row.Slots) // replace has appended the rivals' slots
	row.Slots = slices.Compact(row.Slots)
	return handovers, nil
}

// rivals returns the live copies whose place a chosen one takes.
func (c choice) rivals(chosen *api.Volume) ([]*api.Volume, error) {
	if c.replacesAll {
		return otherLiveCopies(c.view, chosen), nil
	}
	return rivalsOf(c.view, chosen)
}

// markChosen records an operator's decision for a row, which settles any doubt after a restore of the cluster.
func (e *edit) markChosen(row *api.Volume) {
	row.ChosenAt = timestamppb.New(e.now)
	row.Outdated = false
	row.Restored = false
}

// replace gives the slots of a rival to the chosen copy. The rival goes to the trash, unless slots stay with it.
func (c choice) replace(rival, chosen *api.Volume) handover {
	staying := c.stayingSlots(rival, chosen)
	moving := without(rival.Slots, staying)
	if len(moving) > 0 {
		takeSlots(c.modify(chosen), rival, moving)
	}

	// The rival stays live if a slot still needs it, such as the global slot on its node. That holds even while the
	// node is down, as such a slot waits for its node.
	isDeclared := func(id string) bool { return state.IsRegular(c.view.Slot(id)) }
	if !needsOperator(rival) && slices.ContainsFunc(staying, isDeclared) {
		remaining := c.modify(rival)
		remaining.Slots = staying
		remaining.PerNode = areAllGlobal(c.view, staying)
		return handover{from: rival, slots: moving}
	}

	trashed := c.trash(rival, phrase.TrashReplaced(chosen.Generation, chosen.NodeName), c.by)
	// If the rival is out of reach, its time in the trash starts again once its node reports it.
	trashed.Trash.Unseen = !isNodeUp(c.view, rival.NodeId)
	if undone := chosen.Trash.GetOperation(); undone != "" {
		trashed.Trash.Operation = c.operation
		trashed.Trash.Pauses = c.pauses
		if rival.NodeId != chosen.NodeId {
			c.returnFolders(undone, rival.NodeId, chosen.NodeId)
		}
	}
	return handover{from: rival, slots: rival.Slots}
}

// takeSlots adds some slots of a rival to a row, with what their playbook declares.
func takeSlots(row, rival *api.Volume, slots []string) {
	// PerNode means that only global services use a row. That must hold for its old slots and for the new ones.
	hadReplicas := len(row.Slots) > 0 && !row.PerNode
	row.PerNode = rival.PerNode && !hadReplicas
	row.Slots = append(row.Slots, slots...)
	row.OnRemove = rival.OnRemove
}

// stayingSlots returns the slots of a rival that don't go to the chosen copy: global slots, which can't leave their
// node, and replicas that keep their own copy.
func (c choice) stayingSlots(rival, chosen *api.Volume) (staying []string) {
	if rival.NodeId == chosen.NodeId {
		return nil // a node has only one live copy
	}
	services := c.servicesStayingOn(rival, chosen)
	for _, id := range rival.Slots {
		owner, _ := state.TwinOf(id) // a twin goes where its slot does
		if slices.Contains(chosen.Slots, owner) {
			continue // the chosen copy has this slot's data
		}
		slot := c.view.Slot(owner)
		keepsOwnCopy := state.IsRegular(slot) && slices.Contains(services, slot.ServiceId)
		if keepsOwnCopy || isGlobalSlot(c.view, id) {
			staying = append(staying, id)
		}
	}
	return staying
}

// servicesStayingOn returns the ids of the services whose replicas stay on a rival, unless the chosen copy lists them.
// For example, if web.1 and web.2 share the rival and the chosen copy is an older one of web.1, web.2 stays.
func (c choice) servicesStayingOn(rival, chosen *api.Volume) []string {
	groups := groupsOf(c.view, chosen)
	if c.replacesAll || isForAllReplicas(groups, chosen) || isUnusable(c.view, rival) {
		return nil // all replicas are meant to use the chosen copy, or couldn't run on the rival
	}
	services := servicesOf(c.view, chosen.Slots)
	if len(services) == 0 {
		return nil // the chosen copy is no service's own, so it gets all of the rival's replicas
	}
	if groups.IsPerNode(chosen.Name()) {
		return servicesOf(c.view, rival.Slots) // other services have their own copies, too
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
