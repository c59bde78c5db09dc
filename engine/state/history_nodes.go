package state

import (
	"strings"

	"orch/engine/api"
)

// HistoryCopy returns the row that has the history of a volume, given by its id, or nil.
func (v View) HistoryCopy(volume string) *api.Volume {
	h := v.HistoryOf(volume)
	if h == nil {
		return nil
	}
	stack, _, _ := strings.Cut(volume, "/")
	for _, row := range v.Copies(api.VolumeID(stack, h.Volume)) {
		if !row.InTrash() {
			return row
		}
	}
	return nil
}

// IsWithinReach reports whether a row has its data, on a node that is up.
func (v View) IsWithinReach(row *api.Volume) bool {
	return isIntact(row) && v.Node(row.NodeId).GetStatus() == api.NodeUp
}

// DestinationOf returns the id of the node that has a volume, or to which an operation is taking it. It returns "" if
// the volume has no copy.
func (v View) DestinationOf(volume string) string {
	for _, row := range v.Copies(volume) {
		if row.InTrash() {
			continue
		}
		if row.Busy() {
			return row.Operation.Target
		}
		return row.NodeId
	}
	return ""
}
