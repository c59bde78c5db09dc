package localcopy

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"time"

	"orch/agent/volume/copier"
	"orch/engine/api"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

// Store keeps the copies that backups read, one for each volume. Set its fields before the first call. It is safe for
// concurrent use.
type Store struct {
	Dir    string // is created when it is first needed
	NodeID string
	// Orders returns the node's volumes, or nil while they are unknown, and a channel that is closed when they are
	// replaced. It is volume.Keeper's method.
	Orders func() (*api.VolumeOrders, <-chan struct{})
	Logger *slog.Logger

	released wake.Signal
	tidying  sync.Mutex       // is held while entries are deleted
	mu       sync.Mutex       // is held while an entry is created or discarded
	usage    map[string]usage // by entry
}

// usage is what backups have done with a copy since the agent started.
type usage int

const (
	notRequested usage = iota // A backup that an earlier agent began may still need it.
	inUse                     // It must not be deleted.
	idle                      // Its backup has ended.
)

// An entry of Store.Dir is a folder with these two, or a link to such a folder on the volume's own file system.
const (
	dataFolder   = "data"
	memoryFolder = "memory"
)

const (
	// besideDocker is the name of a copy's folder next to the "_data" of a Docker volume.
	besideDocker = "orch-snapshot"
	// discarded begins the name of an entry that is being deleted. No volume's name does.
	discarded = ".discarded-"
)

func entryOf(row *api.Volume) string { return url.PathEscape(row.Key()) }

// For returns the copy of a row whose data is in the folder from. The copy may have the result of an earlier backup,
// and isn't deleted until Release is called. For may be called again for each step of a backup.
func (s *Store) For(row *api.Volume, from string) (Copy, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir, err := s.open(filepath.Join(s.Dir, entryOf(row)), from)
	if err != nil {
		return Copy{}, fmt.Errorf("cannot create a folder for the snapshot of volume %s: %w", row.Id, err)
	}
	if s.usage == nil {
		s.usage = map[string]usage{}
	}
	s.usage[entryOf(row)] = inUse
	return Copy{From: from, To: filepath.Join(dir, dataFolder), Memory: filepath.Join(dir, memoryFolder), store: s}, nil
}

// open returns the folder of an entry, and records that it was used.
func (s *Store) open(entry, from string) (string, error) {
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return "", err
	}
	if target, err := os.Readlink(entry); err == nil {
		// The link leads to an earlier generation, or to a volume that was removed together with the copy.
		if _, err := os.Stat(target); err != nil || filepath.Dir(target) != filepath.Dir(from) {
			if err := s.discard(entry); err != nil {
				return "", err
			}
		}
	}
	if _, err := os.Lstat(entry); errors.Is(err, os.ErrNotExist) {
		if err := s.create(entry, from); err != nil {
			return "", err
		}
	}
	dir, err := filepath.EvalSymlinks(entry)
	if err != nil {
		return "", err
	}
	now := time.Now()
	return dir, os.Chtimes(dir, now, now)
}

// belongsBesideVolume reports whether the copy of a folder is better kept next to it than in s.Dir.
func (s *Store) belongsBesideVolume(from string) bool {
	if filepath.Base(from) != "_data" { // Only Docker's volumes have a place there that no task sees.
		return false
	}
	if copier.CanClone(from, s.Dir) {
		return false
	}
	beside := filepath.Dir(from)
	return copier.CanClone(from, beside) || hasMoreRoom(beside, s.Dir)
}

// create creates an entry for the copy of the folder from.
func (s *Store) create(entry, from string) error {
	if !s.belongsBesideVolume(from) {
		return os.Mkdir(entry, 0o700)
	}
	// The name is new, as an earlier copy may be being deleted. The link comes first, so that no folder is forgotten.
	dir := filepath.Join(filepath.Dir(from), besideDocker+"-"+rand.Text()[:8])
	if err := os.Symlink(dir, entry); err != nil {
		return err
	}
	return os.Mkdir(dir, 0o700)
}

// hasMoreRoom reports whether a folder is on another disk than a second one, and that has more free space.
func hasMoreRoom(dir, other string) bool {
	a, errA := diskspace.Of(dir)
	b, errB := diskspace.Of(other)
	if errA != nil || errB != nil {
		return false
	}
	isOtherDisk := a.Size != b.Size // On one disk, the free space may differ between two readings.
	return isOtherDisk && a.Free > b.Free
}

// discard takes an entry out of use in one step, so that no backup reads a copy that is half deleted.
func (s *Store) discard(entry string) error {
	defer s.released.Set()
	return os.Rename(entry, filepath.Join(s.Dir, discarded+rand.Text()))
}

// Release says that no backup needs a row's copy now. It is kept for the next one if there is plenty of room.
func (s *Store) Release(row *api.Volume) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.usage[entryOf(row)] == inUse {
		s.usage[entryOf(row)] = idle
		s.released.Set()
	}
}
