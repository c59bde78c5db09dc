// Package layerfile keeps the layers of images as files in one folder, compressed as they arrived. A file gets its name
// only once its hash is checked and it is synced, and each chunk is checked again whenever it is read. Only one process
// may use a folder. All methods of a Store may be called concurrently.
package layerfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"orch/engine/api/layerchunk"
	"orch/internal/atomicfile"
	"orch/internal/imagearchive"
)

// A file's modification time says whether a push still needs it. A push stores its layers before the row that names
// them, so it calls Pin, and Sweep spares recent files. Once the row is stored, Unpin resets the time to 1970, and
// from then on only the row keeps the file.

// Errors that callers tell apart.
var (
	ErrInvalid  = errors.New("invalid request")
	ErrMissing  = errors.New("no such layer")
	ErrDamaged  = errors.New("damaged")
	ErrFull     = errors.New("the disk is full")
	ErrConflict = errors.New("another upload of the layer has spoiled this one: send it again")
)

// The names of files are the hex digits of a diff id, and one of these.
const complete, partial = ".zst", ".part"

// Store is a folder of layers.
type Store struct {
	Dir  string                 // created with the first layer
	Room func() (uint64, error) // returns how many bytes may still be written; see DiskRoom

	mu      sync.Mutex // also held while a file is pinned, set aside or removed
	uploads map[string]*upload
}

// Info is the sizes of a layer in bytes.
type Info struct {
	Size   uint64 // uncompressed
	Stored uint64 // of its file
}

const idPrefix = "sha256:"

// path returns the path of a layer's files without their extension.
func (s *Store) path(id string) (string, error) {
	if err := imagearchive.CheckID(id); err != nil {
		return "", fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	return filepath.Join(s.Dir, strings.TrimPrefix(id, idPrefix)), nil
}

// Stat returns the sizes of a layer. It only reads the end of its file, and fails like Read.
func (s *Store) Stat(id string) (Info, error) {
	f, info, err := s.open(id)
	if err != nil {
		return info, err
	}
	return info, f.Close()
}

func (s *Store) open(id string) (*os.File, Info, error) {
	path, err := s.path(id)
	if err != nil {
		return nil, Info{}, err
	}
	f, err := os.Open(path + complete)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, Info{}, fmt.Errorf("%w: %s", ErrMissing, id)
	} else if err != nil {
		return nil, Info{}, err
	}
	info, err := readTrailer(f)
	if err != nil {
		defer f.Close() // setAside still needs it open
		return nil, info, s.setAside(id, f, err)
	}
	return f, info, nil
}

// Read calls emit with each frame of a layer from an uncompressed offset on. The frame is only valid during the call.
// Read fails with ErrMissing, or with ErrDamaged before it would emit a damaged frame; the layer is then missing.
func (s *Store) Read(id string, offset uint64, emit func(frame []byte) error) error {
	f, info, err := s.open(id)
	if err != nil {
		return err
	}
	defer f.Close()
	isAtBoundary := offset%layerchunk.Size == 0 || offset == info.Size
	if offset > info.Size || !isAtBoundary {
		return fmt.Errorf("%w: no chunk of layer %s starts at byte %d", ErrInvalid, id, offset)
	}
	c := cursor{file: f}
	for c.number < chunks(offset) {
		if _, err := c.skip(); err != nil {
			return s.setAside(id, f, err)
		}
	}
	var frame []byte
	for c.number < chunks(info.Size) {
		if frame, err = c.next(frame); err != nil {
			return s.setAside(id, f, err)
		}
		if err := emit(frame); err != nil {
			return err
		}
	}
	return nil
}

// setAside turns a damaged file into a partial one, so that its repair keeps the chunks in front of the damage.
func (s *Store) setAside(id string, f *os.File, damage error) error {
	damage = fmt.Errorf("layer %s is %w: %v", id, ErrDamaged, damage)
	s.mu.Lock()
	defer s.mu.Unlock()
	opened, err := f.Stat()
	if err != nil {
		return errors.Join(damage, err)
	}
	if now, err := os.Stat(f.Name()); err != nil || !os.SameFile(opened, now) {
		return damage // another reader has set it aside, and the name may already belong to the repaired file
	}
	if s.uploads[id] != nil { // an upload is writing to the partial file, which must not be replaced
		return errors.Join(damage, os.Remove(f.Name()))
	}
	return errors.Join(damage, os.Rename(f.Name(), strings.TrimSuffix(f.Name(), complete)+partial))
}

// Pin records that a push needs these layers now. If it succeeds, all of them are synced.
func (s *Store) Pin(ids ...string) error {
	for _, id := range ids {
		if err := s.setTime(id, time.Now(), func(time.Time) bool { return true }); err != nil {
			return err
		}
	}
	if len(ids) == 0 {
		return nil
	}
	return atomicfile.Sync(s.Dir) // an upload may have renamed its file and not have synced the folder yet
}

// unpinned is the time of a file that no push needs.
var unpinned = time.Unix(0, 0)

// Unpin records that the pushes that pinned a layer up to a time are over.
func (s *Store) Unpin(id string, upTo time.Time) error {
	return s.setTime(id, unpinned, func(pinnedAt time.Time) bool {
		return pinnedAt.After(unpinned) && !pinnedAt.After(upTo)
	})
}

// setTime sets the modification time of a layer, if isDue accepts its current one.
func (s *Store) setTime(id string, to time.Time, isDue func(pinnedAt time.Time) bool) error {
	path, err := s.path(id)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	stat, err := os.Stat(path + complete)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%w: %s", ErrMissing, id)
	case err != nil:
		return err
	case !isDue(stat.ModTime()):
		return nil
	}
	return os.Chtimes(path+complete, to, to)
}

// Sweep removes the layers and partial uploads that aren't needed, and weren't written or pinned since a time. It
// leaves files alone that it doesn't know.
func (s *Store) Sweep(isNeeded func(id string) bool, since time.Time) error {
	entries, err := os.ReadDir(s.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	// After another error, the entries that could be read are still swept.
	for _, e := range entries {
		ext := filepath.Ext(e.Name())
		id := idPrefix + strings.TrimSuffix(e.Name(), ext)
		isLayerFile := (ext == complete || ext == partial) && imagearchive.CheckID(id) == nil
		if isLayerFile && !isNeeded(id) {
			err = errors.Join(err, s.remove(id, filepath.Join(s.Dir, e.Name()), since))
		}
	}
	return err
}

// remove deletes a file of a layer, unless the layer is being uploaded or the file was modified at or after since.
func (s *Store) remove(id, path string, since time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	stat, err := os.Stat(path)
	if err == nil && s.uploads[id] == nil && stat.ModTime().Before(since) {
		err = os.Remove(path)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
