// Package volumeorders answers an agent's questions about the rows in its VolumeOrders, such as whether a task may
// start with the data on the node. It is pure, and the simulator's agents use it too.
package volumeorders

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
)

// Rows are the orders of a node.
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

// Trashed returns the row of a managed volume's generation that is in this node's trash, or nil.
func (r Rows) Trashed(id string, generation uint64) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		return v.Id == id && v.NodeId == r.Node && v.InTrash() && IsManaged(v) && v.Generation == generation
	})
}

// Incoming returns the row whose operation is bringing a generation to this node and isn't committed yet, or nil.
func (r Rows) Incoming(id string, generation uint64) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		op := v.Operation
		if v.Id != id || !v.Busy() || op.Target != r.Node || op.Committed() || volumeop.Of(op).KeepsData {
			return false
		}
		if IsManaged(v) {
			return op.Generation == generation
		}
		return v.NodeId != r.Node
	})
}

// Adopted reports whether an operator has adopted a generation on this node.
func (r Rows) Adopted(id string, generation uint64) bool {
	return nil != r.First(func(v *api.Volume) bool {
		return v.Id == id && v.NodeId == r.Node && v.Generation == generation && v.Adopted
	})
}

// Former returns the name of the Docker volume from before the cluster that is a generation on this node, or "". Until
// a row has one or exists, that is the first of its Formerly that the node has and no other row has adopted.
func (r Rows) Former(id string, generation uint64, has func(name string) bool) string {
	row := r.First(func(v *api.Volume) bool {
		return v.Id == id && v.NodeId == r.Node && v.Generation == generation && IsManaged(v)
	})
	switch {
	case row == nil:
		return ""
	case row.Former != "", row.Exists, row.Adopted, row.InTrash(), has(api.VolumeName(id, generation)):
		return row.Former
	}
	for _, name := range row.Formerly {
		if has(name) && r.Adopter(name) == nil {
			return name
		}
	}
	return ""
}

// Adopter returns the row outside the trash that has adopted a former volume of this node, or nil.
func (r Rows) Adopter(name string) *api.Volume {
	return r.First(func(v *api.Volume) bool {
		return v.Former == name && v.Adopted && v.NodeId == r.Node && !v.InTrash()
	})
}

// MayPurge reports whether a row says to delete a volume of a runtime, and no other row still wants it. A volume
// without labels is only the cluster's if it was adopted, and a former volume never is.
func (r Rows) MayPurge(runtime, id string, generation uint64, unowned bool) bool {
	purge := false
	for _, row := range r.All {
		if row.Id == id && row.NodeId == r.Node && row.Generation == generation && IsManaged(row) &&
			row.Runtime == runtime {
			if !row.GetTrash().GetPurge() || row.Former != "" {
				return false
			}
			purge = purge || row.Adopted || !unowned
		}
	}
	return purge && r.Incoming(id, generation) == nil
}

// IsManaged reports whether orch creates the volume of a row, and gives it generations.
func IsManaged(v *api.Volume) bool { return v.Kind != api.VolumeFolder && v.Kind != api.VolumeExternal }

// IsGone reports whether the data of a row isn't in what the node holds, which is nil if that is absent. An empty
// folder with another mark is the mount point of a disk that isn't mounted, or was created again.
func IsGone(row *api.Volume, held *api.HostVolume) bool {
	if !row.Exists {
		return false
	}
	return held == nil || held.Empty && !row.Empty && row.Mark != "" && held.Mark != "" && held.Mark != row.Mark
}
