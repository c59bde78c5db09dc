// Package volumeorders answers an agent's questions about the rows in its VolumeOrders, such as whether a task may
// start with the data on the node. It is pure, and the simulator's agents use it too.
package volumeorders

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// Rows are the orders of a node: the rows of the copies on it, and of any that an operation (a move, an import or a
// restore) is bringing to it. Each row (api.Volume) is the cluster's record of one copy of a volume.
//
// A managed volume gets a new generation whenever its data is replaced or moved. The generation is part of its name on
// the node, so the old copy can stay in the trash. An operation is committed when the row switches to the new
// generation. A row is Busy while it has an operation in progress, and Exists once its node has had the copy.
type Rows struct {
	Node string // id
	All  []*api.Volume
}

// First returns the first row that matches, or nil.
func (r Rows) First(match func(*api.Volume) bool) *api.Volume {
	if i := slices.IndexFunc(r.All, match); i >= 0 {
		return r.All[i]
	}
	return nil
}

// Current returns the row of a volume that is on this node and not in the trash, or nil.
func (r Rows) Current(id string) *api.Volume {
	return r.First(func(v *api.Volume) bool { return v.Id == id && v.NodeId == r.Node && !v.InTrash() })
}

// currentGeneration is like Current, but returns nil if the row has another generation.
func (r Rows) currentGeneration(id string, generation uint64) *api.Volume {
	if row := r.Current(id); row != nil && row.Generation == generation {
		return row
	}
	return nil
}

// isRowOf reports whether a row, in the trash or not, stands for a generation of a volume on this node.
func (r Rows) isRowOf(row *api.Volume, id string, generation uint64) bool {
	return row.Id == id && row.NodeId == r.Node && row.Generation == generation
}

// Trashed returns the row of a managed volume's generation that is in this node's trash, or nil.
func (r Rows) Trashed(id string, generation uint64) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		return r.isRowOf(v, id, generation) && v.InTrash() && IsManaged(v)
	})
}

// Incoming returns the row whose operation is bringing a generation to this node and isn't committed yet, or nil.
func (r Rows) Incoming(id string, generation uint64) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		op := v.Operation
		if v.Id != id || !v.Busy() || op.Target != r.Node {
			return false
		}
		if op.Committed() || volumeop.Of(op).KeepsData {
			return false // the data has arrived, or this is a backup, which brings none
		}
		if IsManaged(v) {
			return op.Generation == generation
		}
		// Folders and external volumes have no generations, so they only count as incoming from another node.
		return v.NodeId != r.Node
	})
}

// Adopted reports whether an operator has adopted a generation on this node.
func (r Rows) Adopted(id string, generation uint64) bool {
	return slices.ContainsFunc(r.All, func(v *api.Volume) bool { return r.isRowOf(v, id, generation) && v.Adopted })
}

// Former returns the name of the former volume that stands for a generation on this node, or "". That is a Docker
// volume from before the cluster, which a playbook names with `formerly`. has reports whether Docker has a volume.
func (r Rows) Former(id string, generation uint64, has func(name string) bool) string {
	row := r.First(func(v *api.Volume) bool { return r.isRowOf(v, id, generation) && IsManaged(v) })
	if row == nil {
		return ""
	}
	if row.Former != "" {
		return row.Former // the cluster has recorded which of the candidates in row.Formerly it is
	}
	// No former volume is recorded, so the names in `formerly` are tried. That only applies to a volume that has yet to
	// be created: once orch has its own, that has the data.
	isNew := !row.Exists && !row.Adopted && !row.InTrash()
	if !isNew || has(api.VolumeName(id, generation)) {
		return ""
	}
	for _, name := range row.Formerly {
		if has(name) && r.Adopter(name) == nil { // two volumes can't adopt the same one
			return name
		}
	}
	return ""
}

// Adopter returns the row outside the trash that has adopted a former volume of this node, or nil.
func (r Rows) Adopter(name string) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		isCurrent := v.NodeId == r.Node && !v.InTrash()
		return isCurrent && v.Adopted && v.Former == name
	})
}

// MayPurge reports whether a row says to delete a volume of a runtime, and no other row still wants it. A volume
// without labels is only the cluster's if it was adopted, and a former volume never is.
func (r Rows) MayPurge(runtime, id string, generation uint64, unowned bool) bool {
	purge := false
	for _, row := range r.All {
		if !r.isRowOf(row, id, generation) || !IsManaged(row) || row.Runtime != runtime {
			continue
		}
		if !row.GetTrash().GetPurge() {
			return false // a single row that keeps the copy overrules all others
		}
		if row.Former != "" {
			return false // the row's data is in its former volume, and not in the one with orch's name
		}
		if belongsToCluster := !unowned || row.Adopted; belongsToCluster {
			purge = true
		}
	}
	// An operation may be filling a new copy under the same generation.
	return purge && r.Incoming(id, generation) == nil
}

// IsManaged reports whether orch creates the volume of a row, and gives it generations.
func IsManaged(v *api.Volume) bool { return v.Kind != api.VolumeFolder && v.Kind != api.VolumeExternal }

// IsGone reports whether a node has lost the data of a row. held is what the node has in its place, or nil.
//
// A folder that still exists counts as lost if it has become empty and has another mark, such as another inode. It is
// then the mount point of a disk that isn't mounted, or was created again. Neither sign is enough alone: a task may
// have deleted its own files, and an operator may have copied the data to a new folder.
func IsGone(row *api.Volume, held *api.HostVolume) bool {
	if !row.Exists {
		return false
	}
	if held == nil {
		return true
	}
	hasLostFiles := !row.Empty && held.Empty
	hasOtherMark := row.Mark != "" && held.Mark != "" && held.Mark != row.Mark
	return hasLostFiles && hasOtherMark
}
