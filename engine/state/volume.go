package state

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state/phrase"
)

// The volumes on a node as its slots tell them. Before the command set RecordsVolumes, a slot's node was the only
// record of where its data is. The rows of volumes (volume_rows.go) have that now, also for data without a slot.

// HeldVolume is a volume on a node that holds the data of a slot.
type HeldVolume struct{ Volume, Slot string }

// HeldVolumesOn returns the first volume of each slot that is bound to a node. Volumes that are no longer declared
// don't count.
func (v View) HeldVolumesOn(node string) []HeldVolume {
	return v.heldVolumes(node, func(t *api.TaskSpec) []*api.Mount {
		if m := spec.FirstVolume(t); m != nil {
			return []*api.Mount{m}
		}
		return nil
	})
}

// MountedOn is like HeldVolumesOn, but returns all volumes of each slot.
func (v View) MountedOn(node string) []HeldVolume {
	return v.heldVolumes(node, func(t *api.TaskSpec) (all []*api.Mount) {
		for _, m := range t.GetMounts() {
			if m.Type == api.MountVolume {
				all = append(all, m)
			}
		}
		return all
	})
}

// heldVolumes returns the volumes of the slots that are bound to a node. mounts selects which of them count.
func (v View) heldVolumes(node string, mounts func(*api.TaskSpec) []*api.Mount) (all []HeldVolume) {
	for _, svc := range v.Services() {
		if svc.Removed {
			continue
		}
		for _, slot := range v.SlotsOf(svc.Id) {
			isOnNode := slot.NodeId == node
			if svc.Spec.GetMode() == api.ModeGlobal {
				isOnNode = SlotNode(slot) == v.Node(node).GetName()
			}
			if !isOnNode || slot.Removed {
				continue
			}
			for _, m := range mounts(v.Version(svc.Id, slot.Version).GetTask()) {
				all = append(all, HeldVolume{SlotNames(v, slot).Fill(m.Source), slot.Id})
			}
		}
	}
	return all
}

// ExternalVolumes returns the names of the volumes of a task that orch doesn't create: they must exist on its node.
// Those named after the node aren't known before it is chosen, and left out.
func (v View) ExternalVolumes(t *api.Task) (names []string) {
	task := v.Version(t.ServiceId, t.Version).GetTask()
	if spec.FirstVolume(task) == nil {
		return nil
	}
	stack := v.StackOf(v.Service(t.ServiceId), t.Version)
	for _, m := range task.Mounts {
		if m.Type == api.MountVolume && !api.PerNode(m.Source) && spec.DeclaredVolume(stack, m.Source).GetExternal() {
			names = append(names, NamesOf(v, t).Fill(m.Source))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// abandonSlots unbinds the slots whose volumes were on a removed node, so that they can start empty elsewhere.
func (w *writer) abandonSlots(nodeID, nodeName string) {
	for _, held := range w.HeldVolumesOn(nodeID) {
		if slot := w.Slot(held.Slot); slot.NodeId == nodeID { // a global service's slot is listed by its name instead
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
