package localcopy

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"orch/agent/volume/copier"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

const (
	// maxIdle is how long a copy that no backup uses is kept. It outlasts the interval of weekly backups.
	maxIdle = 8 * 24 * time.Hour
	// tidyInterval is how often the free space is checked while there are copies.
	tidyInterval = 10 * time.Second
	// resumeTimeout is how long after the agent's start a backup may continue with the copy of its earlier steps.
	resumeTimeout = 2 * time.Minute
)

// Run deletes the copies that aren't worth their space until ctx ends.
func (s *Store) Run(ctx context.Context) {
	started := time.Now()
	var logged string // the last error, so that it isn't logged each time
	for ctx.Err() == nil {
		orders, replaced := s.Orders()
		hasCopies, err := s.tidy(ctx, func(name string, u usage) bool {
			mayResume := u == notRequested && time.Since(started) < resumeTimeout
			return s.isUnwanted(name, orders, mayResume)
		})
		if err != nil && ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			s.Logger.Warn("cannot delete a local snapshot that is no longer needed", "error", err)
		}
		var again <-chan time.Time
		if hasCopies {
			again = time.After(wake.Aligned(tidyInterval))
		}
		select {
		case <-ctx.Done():
		case <-replaced:
		case <-s.released.C():
		case <-again:
		}
	}
}

// makeRoom deletes all copies that no backup is using, and reports whether there were any.
func (s *Store) makeRoom(ctx context.Context) (made bool) {
	_, _ = s.tidy(ctx, func(string, usage) bool { // Run reports what can't be deleted
		made = true
		return true
	})
	return made
}

// tidy deletes the unused copies that isUnwanted selects, the least recently used first, and reports whether any may be
// left.
func (s *Store) tidy(ctx context.Context, isUnwanted func(name string, u usage) bool) (hasCopies bool, failed error) {
	s.tidying.Lock()
	defer s.tidying.Unlock()
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	slices.SortFunc(entries, func(a, b os.DirEntry) int { return s.usedAt(a.Name()).Compare(s.usedAt(b.Name())) })
	failed = errors.Join(err, s.purge(ctx))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), discarded) {
			continue
		}
		var err error
		s.mu.Lock()
		u := s.usage[e.Name()]
		unwanted := u != inUse && isUnwanted(e.Name(), u)
		if unwanted {
			err = s.discard(filepath.Join(s.Dir, e.Name()))
		}
		s.mu.Unlock()
		if unwanted { // It is deleted at once, because with the space that this frees, the next copy may stay.
			failed = errors.Join(failed, err, s.purge(ctx))
		}
	}
	return len(entries) > 0, failed
}

// usedAt returns when a backup last used an entry, or the zero time if its folder is gone.
func (s *Store) usedAt(name string) time.Time {
	info, err := os.Stat(filepath.Join(s.Dir, name))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// isUnwanted reports whether an entry should be deleted. mayResume says that a backup may be about to ask for it.
func (s *Store) isUnwanted(name string, orders *api.VolumeOrders, mayResume bool) bool {
	isHere := func(v *api.Volume) bool { return entryOf(v) == name && v.NodeId == s.NodeID && !v.InTrash() }
	hasLeft := orders != nil && !slices.ContainsFunc(orders.Volumes, isHere)
	if hasLeft || time.Since(s.usedAt(name)) > maxIdle {
		return true
	}
	d, err := diskspace.Of(filepath.Join(s.Dir, name))
	// A resumed backup may need this copy for its upload, and would fail without it, even though space is short.
	return err == nil && !hasPlenty(d) && !mayResume
}

// purge deletes the entries that were discarded.
func (s *Store) purge(ctx context.Context) error {
	entries, failed := os.ReadDir(s.Dir)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), discarded) {
			failed = errors.Join(failed, removeEntry(ctx, filepath.Join(s.Dir, e.Name())))
		}
	}
	return failed
}

func removeEntry(ctx context.Context, entry string) error {
	paths := []string{entry}
	if target, err := os.Readlink(entry); err == nil {
		if !strings.HasPrefix(filepath.Base(target), besideDocker) {
			return os.Remove(entry) // orch didn't create what it leads to
		}
		paths = []string{target, entry} // The link goes last, so that an interruption leaves no folder forgotten.
	}
	if err := copier.Clear(ctx, paths[0]); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, path := range paths {
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
