package image

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"orch/engine/api"
	"orch/engine/image/layerfile"
	"orch/internal/wake"
)

// The keeper runs on every engine, and makes its files of layers match the rows of images. Each pass deletes the layers
// that no row names (sweep), reads one layer to find damage (scrub), and fetches the missing ones.

const (
	// keepEvery is the interval between the keeper's passes while nothing wakes it.
	keepEvery = time.Minute
	// keepPause is the shortest pause between two passes, and the first one after a pass that left work.
	keepPause = 250 * time.Millisecond
	// keepPushedFor is how long the layers of a push that never stored its row are kept.
	keepPushedFor = 24 * time.Hour
	// clockSlack is how far an engine's clock may be ahead of the leader's without delaying the removal of layers.
	clockSlack = time.Minute
	// scrubEvery is the interval at which each layer is read, to find damage while other copies are intact.
	scrubEvery = 24 * time.Hour
)

// Wake makes Run look at the rows and the files again. It must be called when rows of images change.
func (s *Service) Wake() { s.changed.Set() }

// Run keeps this engine's files level with the rows until ctx ends.
func (s *Service) Run(ctx context.Context) {
	k := s.keeper()
	retry := keepPause // the pause after the next pass that fails
	logged := ""       // the last error that was logged, so that it isn't repeated
	for {
		pause := wake.Aligned(keepEvery)
		if err := k.pass(ctx, time.Now()); err == nil {
			retry, logged = keepPause, ""
		} else {
			pause = retry
			retry = min(2*retry, keepEvery)
			if err.Error() != logged && ctx.Err() == nil && !errors.Is(err, errOutdated) {
				s.Logger.Warn("cannot bring this engine's images up to date", "error", err)
				logged = err.Error()
			}
		}
		wake.Sleep(ctx, keepPause) // Wake can't shorten this part of the pause
		select {
		case <-ctx.Done():
			return
		case <-s.changed.C():
		case <-time.After(pause - keepPause):
		}
	}
}

// keeper is what Run remembers between its passes. Nothing is lost without it.
type keeper struct {
	*Service
	scrubbedAt map[string]time.Time     // when a layer was last read, or first seen
	lastSupply map[string]supplyAttempt // the last attempt to get a lost image from a node, by the image's id
}

func (s *Service) keeper() *keeper {
	return &keeper{Service: s, scrubbedAt: map[string]time.Time{}, lastSupply: map[string]supplyAttempt{}}
}

var errOutdated = errors.New("this engine's state may be outdated")

// pass deletes what no row names, and fetches what this engine lacks. An error means that work is left.
func (k *keeper) pass(ctx context.Context, now time.Time) error {
	current := k.IsCurrent() // before the view is taken, so that the answer holds for that view
	images := k.View().Images()
	layers := layersOf(images...)
	// An outdated view may lack rows, so nothing is deleted by it. Fetching is safe with any view.
	sweepErr := errOutdated
	if current {
		sweepErr = k.sweep(images, now)
	}
	k.scrub(ctx, layers, now) // first, so that a layer that it finds damaged is fetched
	if err := k.fetchLacking(ctx, images, k.absentHere(layers), now); err != nil {
		return err
	}
	return sweepErr
}

// sweep deletes the layers that no row names, and that no push in progress needs. A push pins its layers until
// its row exists. sweep then unpins them, so that removing the image frees their space at once.
func (k *keeper) sweep(images []*api.Image, now time.Time) error {
	lastPush := map[string]time.Time{} // of each layer that a row names, by diff id
	for _, image := range images {
		for _, l := range image.Layers {
			if at := image.PushedAt.AsTime(); at.After(lastPush[l.DiffId]) {
				lastPush[l.DiffId] = at
			}
		}
	}
	var failed error
	for id, at := range lastPush {
		// Only unpin a file that was last pinned by the push of this row. A later pin is from another push, which
		// still needs the layer if this row is removed before its own is stored. A missing file is left to
		// fetchLacking.
		if err := k.Files.Unpin(id, at.Add(clockSlack)); !errors.Is(err, layerfile.ErrMissing) {
			failed = errors.Join(failed, err)
		}
	}
	isNamed := func(id string) bool { return !lastPush[id].IsZero() }
	maps.DeleteFunc(k.scrubbedAt, func(id string, _ time.Time) bool { return !isNamed(id) })
	return errors.Join(failed, k.Files.Sweep(isNamed, now.Add(-keepPushedFor)))
}

// scrub reads one layer that is due, which sets it aside if it is damaged. The layer then counts as lacking, and the
// same pass fetches it again. A layer is first due a day after it was first seen, so a restart doesn't cause all of
// them to be read.
func (k *keeper) scrub(ctx context.Context, layers []*api.Layer, now time.Time) {
	for _, l := range layers {
		if last, seen := k.scrubbedAt[l.DiffId]; !seen {
			k.scrubbedAt[l.DiffId] = now
		} else if now.Sub(last) >= scrubEvery {
			k.scrubbedAt[l.DiffId] = now
			// Read checks each chunk by itself.
			err := k.Files.Read(l.DiffId, 0, func([]byte) error { return ctx.Err() })
			if err != nil && ctx.Err() == nil {
				k.noteUnreadable(err)
			}
			return
		}
	}
}

// fetchLacking fetches the lacking layers from other engines. The leader asks nodes for those that no engine has.
func (k *keeper) fetchLacking(ctx context.Context, images []*api.Image, lacking []*api.Layer, now time.Time) error {
	if len(lacking) == 0 {
		clear(k.lastSupply)
		return nil
	}
	all := k.locate(ctx, lacking)
	if lost := all.heldByNone(lacking); len(lost) > 0 && k.Leads() {
		k.requestSupplies(ctx, images, lost, now)
	}
	var firstErr error
	left := 0
	for _, l := range lacking {
		err := k.fetch(ctx, l, all.holders(l.DiffId))
		if err == nil {
			err = k.Files.Unpin(l.DiffId, time.Now()) // it is here for its row, and not for a push
		}
		if err != nil {
			left++
			if firstErr == nil {
				firstErr = err
			}
		}
	}
	if firstErr != nil {
		return fmt.Errorf("it lacks %d of their layers: %w", left, firstErr)
	}
	return nil
}
