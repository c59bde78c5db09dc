// Legacy: engines before 0.1.0 (command set 11) have no rows of volumes, and send no orders.

package volume

import (
	"context"
	"errors"
	"slices"

	"orch/engine/api"
)

// Unordered reports whether the cluster is known not to record volumes. Only then does the agent itself decide to
// delete those with on_remove = "delete".
func (k *Keeper) Unordered() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.unordered && k.orders == nil
}

// checkLegacyRemoval refuses a query that deletes a volume, once the cluster records volumes.
func checkLegacyRemoval(q *api.VolumeQuery, orders *api.VolumeOrders) error {
	if q.GetRemove() != "" && orders != nil {
		return errors.New("this cluster deletes volumes only from the trash")
	}
	return nil
}

// removeUnrecorded deletes the volume with an id, if any, in a cluster that doesn't record volumes.
func removeUnrecorded(ctx context.Context, s *store, id string) error {
	if id == "" {
		return nil
	}
	found, err := list(ctx, s)
	for _, v := range found {
		if v.ID == id && !v.Unowned {
			err = errors.Join(err, s.RemoveVolume(ctx, v))
		}
	}
	return err
}

// withoutUnowned leaves out the volumes that no cluster owns, which such an engine would take for its own.
func withoutUnowned(all []holding) []holding {
	return slices.DeleteFunc(all, func(h holding) bool { return h.Unowned })
}
