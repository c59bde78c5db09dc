package layerfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"orch/internal/atomicfile"
)

// Link gives another store, on the same file system, a hard link to a layer. It fails with ErrMissing.
func (s *Store) Link(id string, to *Store) error {
	from, err := s.path(id)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(to.Dir, 0o700); err != nil {
		return err
	}
	err = os.Link(from+complete, filepath.Join(to.Dir, filepath.Base(from)+complete))
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s", ErrMissing, id)
	}
	return err
}

// Take moves all layers of another store, on the same file system, into this one, and syncs them. Nothing else may use
// either store meanwhile. The restore of a cluster uses it for the layers from the backup.
func (s *Store) Take(from *Store) error {
	entries, err := os.ReadDir(from.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := os.MkdirAll(s.Dir, 0o700); err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(from.Dir, e.Name())
		if err := atomicfile.Sync(path); err != nil {
			return err
		}
		if err := os.Rename(path, filepath.Join(s.Dir, e.Name())); err != nil {
			return err
		}
	}
	return atomicfile.Sync(s.Dir)
}
