package volume

import (
	"context"
	"errors"
	"fmt"

	"orch/agent/task"
	"orch/engine/api"
)

// CreateVolumeSnapshot creates the generation that a run of the kind api.RunSnapshot fills, unless it exists, and
// returns its folder. It fails unless the orders have its row as that run's incomplete volume snapshot. So nothing is
// created that no row accounts for, and nothing is written to one that is being purged, or has become the volume's
// data.
func (k *Keeper) CreateVolumeSnapshot(ctx context.Context, run *api.BackupRun) (folder string, err error) {
	row, err := k.createVolumeSnapshot(ctx, run)
	if err != nil {
		return "", fmt.Errorf("cannot create the next generation of volume %s: %w", run.Subject, err)
	}
	return k.Folder(ctx, row, row.Generation)
}

func (k *Keeper) createVolumeSnapshot(ctx context.Context, run *api.BackupRun) (*api.Volume, error) {
	unlock, err := k.busy.Lock(ctx, "volume "+run.Subject)
	if err != nil {
		return nil, err
	}
	defer unlock()
	orders, _ := k.Orders()
	row := k.rows(orders).First(func(row *api.Volume) bool {
		s := row.GetTrash().GetSnapshot()
		if s == nil || row.Key() != run.IntoKey || row.NodeId != k.cfg.NodeID {
			return false
		}
		return s.Run == run.Id && s.TakenAt == nil && !row.Trash.Purge
	})
	if row == nil {
		return nil, errors.New("no rollout waits for it any more")
	}
	s, v, err := k.find(ctx, row, row.Generation)
	if err != nil || v != nil {
		return row, err
	}
	defer s.stale.Set()
	return row, s.CreateVolume(ctx, task.Volume{ID: row.Id, Generation: row.Generation, OnRemove: row.OnRemove})
}
