package volume

import (
	"context"
	"sync"

	"orch/agent/task"
	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// Admit decides whether a task may be prepared, or with starting whether it may start now. It returns what the runtime
// has to know about the task's volumes, by their names. The error is a task.Blocked if the task must wait for its data.
func (k *Keeper) Admit(ctx context.Context, t *task.Task, starting bool) (map[string]task.Claim, error) {
	orders, _ := k.Orders()
	s := k.store(t.Spec.GetRuntime())
	if s == nil {
		return nil, nil // the task fails for lack of its runtime
	}
	if orders == nil { // the runtime itself refuses unowned volumes
		return nil, k.admitReadFolders(ctx, s, t)
	}
	claims, err := volumeorders.Guard{
		Rows: k.rows(orders), Stack: t.Stack, Spec: t.Spec, Volumes: t.Volumes, Generations: t.Generations,
		Starting: starting, ReplacedAt: k.replacedAt, Damage: k.damage,
		List:   sync.OnceValues(func() ([]task.Volume, error) { return list(ctx, s) }),
		Folder: func(row *api.Volume) (*task.Volume, error) { return folderOf(ctx, s, row) },
		Examine: func(row *api.Volume, v *task.Volume) (*api.HostVolume, error) {
			h, err := k.examine(ctx, s, row, v)
			return h.HostVolume, err
		},
	}.Admit()
	if err != nil {
		return nil, err
	}
	return claims, k.admitReadFolders(ctx, s, t)
}
