package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
)

// What follows from a change of a volume's row, in the same entry:
//   - Its slots follow it. If the data of db.1 moves from node a to b, the slot is bound to b. If the data goes to the
//     trash, the slot is bound to no node. The slots of a global service always stay on their nodes.
//   - If its stack is gone, the removal is completed: the secrets that were kept for the data go with the last row.

// keepsUndeleted is the command set since which a disposable volume outlasts an operation that began without its stack.
// An operator has taken such a volume out of the trash, or is restoring it.
const keepsUndeleted = 12

// updateVolume stores a row with a change.
func (w *writer) updateVolume(old *api.Volume, change func(*api.Volume)) {
	row := proto.CloneOf(old)
	change(row)
	row.Epoch = w.index
	w.put(volumeTable, row)
	w.followVolumeChange(old, row)
}

func (w *writer) deleteVolume(old *api.Volume) {
	w.delete(volumeTable, old)
	w.followVolumeDeletion(old)
}

// followVolumeChange makes the changes that follow when row replaces old.
func (w *writer) followVolumeChange(old, row *api.Volume) {
	isUndeleted := old.InTrash() && !row.InTrash()
	isTrashedOrMoved := !old.InTrash() && (row.InTrash() || row.NodeId != old.NodeId)
	if isUndeleted {
		w.bindSlots(row)
	} else if isTrashedOrMoved {
		w.rebindSlots(old, row)
	}
	endsOperation := old.Busy() && !row.Busy()
	if endsOperation && w.Stack(old.Stack()) == nil {
		w.finishStackRemoval(old, row)
	}
}

// followVolumeDeletion makes the changes that follow when a row is deleted.
func (w *writer) followVolumeDeletion(old *api.Volume) {
	if !old.InTrash() {
		w.rebindSlots(old, nil)
	}
	if w.Stack(old.Stack()) == nil {
		w.pruneSecretsAndAliases(old.Stack()) // it may have been the last one
	}
}

// keepsUnfilled is the command set since which a failed restore leaves its new row, even if there is no stack.
const keepsUnfilled = 14

// finishStackRemoval keeps, trashes or deletes a row whose operation has ended while its stack is gone.
func (w *writer) finishStackRemoval(old, row *api.Volume) {
	beganWithoutStack := old.Operation.Release == 0 // an operation records the release of its stack, if there is one
	wasBroughtBack := beganWithoutStack && row.Exists && isDisposable(row)
	if w.set >= keepsUndeleted && wasBroughtBack {
		return // it has on_remove = "delete", and would go straight to the trash
	}
	hasFailedToFill := beganWithoutStack && IsUnfilled(row) && row.Operation.Outcome == api.OutcomeFailed
	if w.set >= keepsUnfilled && hasFailedToFill {
		return // the row tells why its restore has failed, and keeps the stack that follows from starting empty
	}
	w.applyRemovalPolicy(row)
}

// bindSlots ties the slots of a row that has left the trash to its node.
func (w *writer) bindSlots(row *api.Volume) {
	for _, id := range row.Slots {
		w.updateSlot(id, func(slot *api.Slot) {
			slot.Abandoned = ""
			if !w.isGlobal(slot) {
				slot.NodeId = row.NodeId
			}
		})
	}
}

// rebindSlots ties the slots of a row that has left its node to the copy that has their data now, or to no node. If an
// operator has abandoned the data, the slots are marked, so that their next tasks say that they started empty. Only
// copies of this volume count. Placement goes by rows, so a slot's other volumes still keep its tasks on their node.
// row has replaced old, or is nil if that was deleted.
func (w *writer) rebindSlots(old, row *api.Volume) {
	newNodes := w.currentNodesOfSlots(old)
	for _, id := range old.Slots {
		w.updateSlot(id, func(slot *api.Slot) {
			if slot.NodeId == old.NodeId && !w.isGlobal(slot) {
				slot.NodeId = newNodes[id]
			}
			if IsAbandoned(row) {
				slot.Abandoned = old.NodeName
			}
		})
	}
}

// currentNodesOfSlots returns, by slot, the nodes whose copies now have the data of a row's slots. It returns nil for a
// row that only global services use (PerNode).
func (v View) currentNodesOfSlots(old *api.Volume) map[string]string {
	if old.PerNode || len(old.Slots) == 0 {
		return nil
	}
	nodes := map[string]string{}
	for _, row := range v.Copies(old.Id) {
		for _, slot := range row.Slots {
			if !row.InTrash() && slices.Contains(old.Slots, slot) {
				nodes[slot] = row.NodeId
			}
		}
	}
	return nodes
}

func (w *writer) isGlobal(slot *api.Slot) bool {
	return w.Service(slot.ServiceId).GetSpec().GetMode() == api.ModeGlobal
}

// updateSlot stores a slot with a change, unless it is gone or stays as it is.
func (w *writer) updateSlot(id string, change func(*api.Slot)) {
	old := w.Slot(id)
	if old == nil {
		return
	}
	slot := proto.CloneOf(old)
	change(slot)
	if !proto.Equal(slot, old) {
		w.put(slotTable, slot)
	}
}
