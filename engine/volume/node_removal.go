package volume

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// BlockingRemoval returns the rows that keep a node, given by its id, from being removed without --abandon-volumes.
func BlockingRemoval(v state.View, node string) (rows []*api.Volume) {
	isDown := v.Node(node).GetStatus() != api.NodeUp
	// VolumesAt includes the rows that a move is only bringing to the node. Their data is still elsewhere.
	for _, row := range v.VolumesAt(node) {
		if row.NodeId != node || !v.IsLostWithNode(row) {
			continue
		}
		if isDown && row.PerNode && hasOwnBackup(v, row) {
			// Only a new node of the same name can recover this copy, so it must not block the removal. Its row stays.
			continue
		}
		rows = append(rows, row)
	}
	return rows
}

// hasOwnBackup reports whether a volume that exists once per node has an unexpired backup of this node's copy.
func hasOwnBackup(v state.View, row *api.Volume) bool {
	isOwn := func(b *api.Backup) bool { return b.Copy == row.NodeName && b.ExpiredAt == nil }
	return slices.ContainsFunc(v.BackupsOf(row.Id), isOwn)
}
