package volume

import (
	"context"
	"errors"
	"time"

	"orch/agent/task"
)

// purgeTimeout is how long a runtime may take to delete a volume before it is asked again.
const purgeTimeout = 10 * time.Minute

// purgeLoop deletes the volumes of a runtime that the orders say to purge, until ctx ends. Scans wake it for as long as
// they find one, so what fails is tried again.
func (k *Keeper) purgeLoop(ctx context.Context, s *store) {
	var logged string // the last error, so that it isn't logged after each scan
	s.dirty.Each(ctx, func() {
		found, err := list(ctx, s)
		for _, v := range found {
			err = errors.Join(err, k.purge(ctx, s, v))
		}
		if err == nil {
			logged = ""
		} else if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			k.cfg.Logger.Warn("cannot purge a volume; trying again", "runtime", s.Name(), "error", err)
		}
	})
}

// purge deletes a volume if the orders say so.
func (k *Keeper) purge(ctx context.Context, s *store, v task.Volume) error {
	orders, _ := k.Orders()
	if !k.rows(orders).MayPurge(s.Name(), v.ID, v.Generation, v.Unowned) {
		return nil
	}
	if k.cfg.BeforePurge != nil && !k.cfg.BeforePurge(ctx, orders.Index) {
		return ctx.Err()
	}
	unlock, err := k.busy.Lock(ctx, "volume "+v.ID)
	if err != nil {
		return err
	}
	defer unlock()
	orders, _ = k.Orders() // They may have changed during the two waits above.
	if !k.rows(orders).MayPurge(s.Name(), v.ID, v.Generation, v.Unowned) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, purgeTimeout)
	defer cancel()
	if err := s.RemoveVolume(ctx, v); err != nil {
		return err
	}
	k.cfg.Logger.Info("purged a volume", "volume", v.ID, "generation", v.Generation, "place", v.Place)
	s.stale.Set()
	return nil
}
