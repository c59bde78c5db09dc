package state

import (
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state/phrase"
)

// An operator who removes a node may abandon its volumes. Their slots then start empty on other nodes. Slot.Abandoned
// has the name of the removed node until a task of the slot is ready again.

// abandonVolumes gives up all data on a node that is removed.
func (w *writer) abandonVolumes(nodeID, nodeName string) error {
	for _, row := range w.VolumesAt(nodeID) {
		if row.NodeId != nodeID {
			continue // the node is only the target of its operation
		}
		switch {
		case row.Busy():
			return refuse(InUse, "the %s of volume %q on node %q is in progress: %s",
				volumeop.Of(row.Operation).Noun, row.Id, nodeName, volumeop.HowToEnd(row))
		case !row.InTrash():
			w.trashVolume(row, phrase.TrashAbandoned)
		case row.Trash.Until == nil: // it was to stay in the trash for good, and now expires too
			until := timestamppb.New(w.now.AsTime().Add(TrashFor))
			w.updateVolume(row, func(row *api.Volume) { row.Trash.Until = until })
		}
	}
	w.abandonSlots(nodeID, nodeName)
	return nil
}

// abandonSlots unbinds the slots whose volumes were on a removed node, so that they can start empty elsewhere.
func (w *writer) abandonSlots(nodeID, nodeName string) {
	for _, held := range w.HeldVolumesOn(nodeID) {
		if slot := w.Slot(held.Slot); slot.NodeId == nodeID { // otherwise it is a global service's, which can't move
			slot = proto.CloneOf(slot)
			slot.NodeId, slot.Abandoned = "", nodeName
			w.put(slotTable, slot)
		}
	}
}

// addEmptyStartNote adds a note to a task that was placed after its slot's volume was abandoned: it
// starts without the data.
func (w *writer) addEmptyStartNote(t *api.Task) {
	if slot := w.Slot(t.SlotId); slot.GetAbandoned() != "" && t.NodeId != "" {
		t.Note, t.NotePhrase = w.textOrPhrase(phrase.VolumeAbandoned(slot.Abandoned))
	}
}

// clearAbandoned clears the mark of an abandoned volume once a task runs on the new one.
func (w *writer) clearAbandoned(slot string) {
	if s := w.Slot(slot); s.GetAbandoned() != "" {
		s = proto.CloneOf(s)
		s.Abandoned = ""
		w.put(slotTable, s)
	}
}
