package volume

import (
	"slices"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

func (k *Keeper) rows(orders *api.VolumeOrders) volumeorders.Rows {
	return volumeorders.Rows{Node: k.cfg.NodeID, All: orders.GetVolumes()}
}

// generationIn finds a generation of a managed volume in a list of volumes, or returns nil. An earlier release may have
// created it under another name, beside an unowned one: its tasks have been writing to that, so it comes first.
func generationIn(r volumeorders.Rows, found []task.Volume, id string, generation uint64) (is *task.Volume) {
	if former, named := formerIn(r, found, id, generation); named {
		return former
	}
	for i, v := range found {
		if v.ID == id && v.Generation == generation && (is == nil || v.Unowned == r.Adopted(id, generation)) {
			is = &found[i]
		}
	}
	return is
}

// formerIn reports whether a generation is a volume from before the cluster, and returns that as an unowned volume, or
// nil if it is absent. The list stays as it is, so that nothing purges the volume.
func formerIn(r volumeorders.Rows, found []task.Volume, id string, generation uint64) (is *task.Volume, named bool) {
	name := r.Former(id, generation, func(name string) bool { return at(found, name) != nil })
	if v := at(found, name); name != "" && v != nil {
		is = &task.Volume{
			ID: id, Generation: generation, Unowned: true, Place: name, Folder: v.Folder, Opaque: v.Opaque,
		}
	}
	return is, name != ""
}

// at returns the volume that is at a place, or nil.
func at(found []task.Volume, place string) *task.Volume {
	if i := slices.IndexFunc(found, func(v task.Volume) bool { return v.Place == place }); i >= 0 {
		return &found[i]
	}
	return nil
}
