package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// row returns the row with a key from the node's orders for volumes, or nil.
func (n *Node) row(key string) *api.Volume {
	orders, _ := n.cfg.Keeper.Orders()
	return volumeorders.Rows{All: orders.GetVolumes()}.First(func(row *api.Volume) bool { return row.Key() == key })
}

// source returns the row whose data a run reads, and its folder. It fails unless this node has that very data: a backup
// of an empty or an outdated folder would count as a good one, and displace those that are.
func (n *Node) source(ctx context.Context, run *api.BackupRun) (row *api.Volume, folder string, err error) {
	row = n.row(run.VolumeKey)
	switch {
	case row == nil || row.NodeId != n.cfg.NodeID || row.InTrash():
		return nil, "", fmt.Errorf("volume %s is no longer on this node; `orch volume ls` shows where it is",
			run.Subject)
	case row.Generation != run.Generation:
		return nil, "", fmt.Errorf("the data of volume %s was replaced after the run had begun", run.Subject)
	}
	folder, err = n.cfg.Keeper.Folder(ctx, row, run.Generation)
	return row, folder, err
}

// isPurged reports whether a node is to purge a generation that a run reads or fills.
func isPurged(orders *api.VolumeOrders, node string, run *api.BackupRun) bool {
	id, _, _ := strings.Cut(run.VolumeKey, "\x00") // A key starts with the volume's id.
	rows := volumeorders.Rows{Node: node, All: orders.GetVolumes()}
	return slices.ContainsFunc(rows.All, func(row *api.Volume) bool {
		isSubject := row.Id == id && row.Generation == run.Generation
		isVolumeSnapshot := row.Key() == run.IntoKey
		return (isSubject || isVolumeSnapshot) && rows.MayPurge(row.Runtime, row.Id, row.Generation, false)
	})
}
