package clean

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// MakeRoom removes all unused images for a load or a pull that has found no space. It doesn't remove them one by one
// between attempts, because the space needed is unknown, and each attempt downloads the image again. It reports whether
// any image was removed since the attempt began, even by another caller, so that a retry is worthwhile.
func (c *Cleaner) MakeRoom(ctx context.Context, began time.Time) (hasRemoved bool, err error) {
	alwaysFull := func(context.Context) (float64, error) { return 1, nil }
	err = c.pass(ctx, alwaysFull)
	at := c.removedAt.Load()
	return at != nil && !at.Before(began), err
}

// remove removes an image with the containers of its ended tasks.
func (c *Cleaner) remove(ctx context.Context, one candidate) error {
	unlock, err := c.removing.Lock(ctx, one.image.ID) // no log is read from a container that is being removed
	if err != nil {
		return err
	}
	defer unlock()
	isUnused := func() bool { return c.Ledger.isUnusedSince(one.Entry) }
	if !isUnused() {
		return ErrInUse
	}
	for _, ended := range one.image.Stopped {
		if err := c.Tasks.HoldLog(ctx, ended.Task); err != nil {
			return fmt.Errorf("cannot save the log of the ended task %s: %w; to discard it, run `docker rm -v %.12s` "+
				"on its node", ended.Task, err, ended.ID)
		}
		if err := c.Docker.RemoveStopped(ctx, ended); err != nil {
			return err
		}
	}
	if err := c.Docker.RemoveImage(ctx, one.image.ID, one.ownNames(), isUnused); err != nil {
		return err
	}
	c.removedAt.Store(new(time.Now()))
	c.Ledger.forget(one.Entry)
	c.Logger.Info("removed an unused image", "image", one.Key)
	return nil
}

// pass removes the images that are due.
func (c *Cleaner) pass(ctx context.Context, diskUse func(context.Context) (float64, error)) error {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	defer c.Ledger.save()
	all, neighbor, err := c.survey(ctx)
	if err != nil {
		return err
	}
	defer func() { c.unusedSize.Store(removableSize(all, neighbor)) }()
	if len(all) == 0 {
		return nil
	}
	var failed []error
	for ctx.Err() == nil {
		use, diskErr := diskUse(ctx) // if that fails, images are still removed for their age
		i := next(all, time.Now(), use)
		if i < 0 {
			return errors.Join(append(failed, diskErr)...)
		}
		// This is only checked once an image is due, so that a shared Docker doesn't cause a warning in every pass.
		if neighbor != "" {
			return fmt.Errorf("cluster %s also runs containers in this Docker, and its releases may need the images; "+
				"`orch image prune` removes them anyway", neighbor)
		}
		if err := c.remove(ctx, all[i]); err != nil && !errors.Is(err, ErrInUse) {
			failed = append(failed, fmt.Errorf("image %s: %w", all[i].Key, err))
		}
		all = slices.Delete(all, i, i+1)
	}
	return ctx.Err()
}
