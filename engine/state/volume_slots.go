package state

import (
	"orch/engine/api"
	"orch/engine/spec"
)

// The volumes on a node as its slots tell them. Before the command set RecordsVolumes, a slot's node was the only
// record of where its data is. The rows of volumes (volume_rows.go) have that now, also for data without a slot.

// SlotVolume is a volume on a node that holds the data of a slot.
type SlotVolume struct{ Volume, Slot string }

// HeldVolumesOn lists each slot that a volume binds to a node once, with its first volume as an example. Volumes that
// are no longer declared don't count.
func (v View) HeldVolumesOn(node string) []SlotVolume {
	return v.heldVolumes(node, func(t *api.TaskSpec) []*api.Mount {
		if m := spec.FirstVolume(t); m != nil {
			return []*api.Mount{m}
		}
		return nil
	})
}

// MountedOn is like HeldVolumesOn, but returns all volumes of each slot.
func (v View) MountedOn(node string) []SlotVolume {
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
func (v View) heldVolumes(node string, mounts func(*api.TaskSpec) []*api.Mount) (all []SlotVolume) {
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
			for _, m := range mounts(v.Version(svc.Id, v.ComingVersion(slot)).GetTask()) {
				all = append(all, SlotVolume{SlotNames(v, slot).Fill(m.Source), slot.Id})
			}
		}
	}
	return all
}
