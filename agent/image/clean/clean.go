// Package clean removes the images that orch has loaded or pulled on a node, once nothing needs them.
//
// A Ledger says which images those are. One is kept while a container uses it, or a stack's current or previous release
// does. Any other is removed after a week, or earlier while the disk is full. When in doubt, as without an answer from
// the leader, nothing is removed. The containers of ended tasks don't keep an image, but are removed with it. All
// methods may be called concurrently.
package clean

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/image"
	"orch/engine/api"
	"orch/internal/locks"
	"orch/internal/wake"
)

// Docker is the node's Docker, as far as cleaning needs it.
type Docker interface {
	// Images returns all images. neighbor is another cluster that runs containers in this Docker, or "".
	Images(context.Context) (all []Image, neighbor string, err error)
	// RemoveImage removes references to an image, or without any, the unnamed image itself. It first blocks loads and
	// pulls of these references, and then returns ErrInUse unless isUnused returns true.
	RemoveImage(ctx context.Context, id string, names []string, isUnused func() bool) error
	// RemoveStopped removes a container unless it is gone. It returns ErrInUse if it runs.
	RemoveStopped(context.Context, Container) error
	// DiskUse returns the fraction that is in use of the fullest disk with images, or 0 if none is on this host.
	DiskUse(context.Context) (float64, error)
}

// Tasks are the node's tasks and their sidecars, by id.
type Tasks interface {
	// HasEnded reports whether a task's container is only needed for its log.
	HasEnded(id string) bool
	// HoldLog keeps an ended task's log readable without its container.
	HoldLog(ctx context.Context, id string) error
}

// ErrInUse means that an image was needed again just before its removal.
var ErrInUse = errors.New("the image is in use")

// Cleaner removes images.
type Cleaner struct {
	Ledger *Ledger
	Docker Docker
	Tasks  Tasks
	Kept   func(context.Context) (*api.ListKeptImagesResponse, error) // asks the leader
	Logger *slog.Logger

	removing   locks.Set                 // by Docker's id of an image
	removedAt  atomic.Pointer[time.Time] // of the latest removal
	unusedSize atomic.Uint64
}

// UnusedSize returns the size of the images that the cleaner will remove by itself, as of its last pass. Removing them
// frees less than that if they share layers.
func (c *Cleaner) UnusedSize() uint64 { return c.unusedSize.Load() }

const (
	passInterval = time.Hour
	// passPause is the time before the first pass, and the least time between two.
	passPause = 30 * time.Second
	// passTimeout also limits the age of the leader's answer.
	passTimeout = 5 * time.Minute
)

// Run cleans every hour, and around each load or pull if the disk is full, until ctx ends. While the ledger is empty,
// it calls neither Docker nor the leader.
func (c *Cleaner) Run(ctx context.Context) {
	defer c.Ledger.save()
	due := time.NewTimer(passPause)
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-due.C:
			due.Reset(passInterval)
		case <-c.Ledger.fetched.C():
			if use, _ := c.Docker.DiskUse(ctx); use < fullAt { // the hourly pass reports errors
				continue
			}
		}
		if err := c.pass(ctx, c.Docker.DiskUse); err != nil && ctx.Err() == nil {
			c.Logger.Warn("cannot remove unused images", "error", err)
		}
		wake.Sleep(ctx, passPause)
	}
}

// ListAndRemove lists the images, and removes those that the query names unless they are kept.
func (c *Cleaner) ListAndRemove(ctx context.Context, q *api.NodeImagesQuery) ([]*api.NodeImage, error) {
	ctx, cancel := context.WithTimeout(ctx, passTimeout)
	defer cancel()
	defer c.Ledger.save()
	all, _, err := c.survey(ctx)
	if err != nil {
		return nil, err
	}
	var list []*api.NodeImage
	for _, one := range all {
		listed := &api.NodeImage{
			Key: one.Key, Size: one.image.Size, UsedAt: timestamppb.New(one.UsedAt), Kept: one.kept,
		}
		if !one.kept && slices.Contains(q.GetRemove(), one.Key) {
			switch err := c.remove(ctx, one); {
			case err == nil:
				listed.Removed = true
			case errors.Is(err, ErrInUse):
				listed.Kept = true
			default:
				listed.Error = err.Error()
			}
		}
		list = append(list, listed)
	}
	return list, nil
}

// survey brings the ledger up to date, and returns its images. It reads the ledger before it asks the leader: the
// answer then covers every task that has asked for an image until then, and isUnusedSince covers the later ones.
func (c *Cleaner) survey(ctx context.Context) (all []candidate, neighbor string, err error) {
	entries := c.Ledger.list()
	if len(entries) == 0 {
		return nil, "", nil
	}
	images, neighbor, err := c.Docker.Images(ctx)
	if err != nil {
		return nil, "", err
	}
	// Until a task's end has been recorded, its stopped container has the only copy of its exit code.
	isNeeded := func(stopped Container) bool { return !c.Tasks.HasEnded(stopped.Task) }
	for i, one := range images {
		images[i].HasContainer = one.HasContainer || slices.ContainsFunc(one.Stopped, isNeeded)
	}
	all, gone := match(entries, images, nil)
	for _, e := range gone {
		c.Ledger.forget(e)
	}
	// The leader is only queried if there is an image that nothing on this node keeps.
	if slices.ContainsFunc(all, func(one candidate) bool { return !one.kept }) {
		kept, err := c.Kept(ctx)
		if err != nil {
			return nil, "", fmt.Errorf("cannot ask the leader which images to keep: %w", err)
		}
		all, _ = match(entries, images, namesOf(kept))
	}
	for i := range all {
		if all[i].kept {
			c.Ledger.renew(all[i].Entry)
			all[i].UsedAt = time.Now()
		}
	}
	return all, neighbor, nil
}

// namesOf returns Docker's names for the images in the leader's answer.
func namesOf(kept *api.ListKeptImagesResponse) map[string]bool {
	names := map[string]bool{}
	for _, id := range kept.GetIds() {
		names[image.Tag(id)] = true
	}
	for _, ref := range kept.GetRefs() {
		names[Name(ref)] = true
	}
	return names
}
