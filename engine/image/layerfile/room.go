package layerfile

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	"orch/internal/diskspace"
	"orch/internal/imagearchive"
)

// Layers leave a twentieth of a disk free, within these bounds. That is room for the log and its snapshots, and far
// above the point where an engine counts as unfit.
const smallestReserve, largestReserve = 64 << 20, 1 << 30

// DiskRoom returns how many bytes of layers fit into dir, which may be a disk of its own or not exist yet.
func DiskRoom(dir string) (uint64, error) {
	d, err := diskspace.Of(dir)
	if errors.Is(err, fs.ErrNotExist) {
		d, err = diskspace.Of(filepath.Dir(dir))
	}
	reserve := min(max(d.Size/20, smallestReserve), largestReserve)
	return d.Free - min(d.Free, reserve), err
}

// interrupted returns the partial files that nobody writes to, by diff id. It leaves out those that it can't read.
func (s *Store) interrupted() map[string]fs.FileInfo {
	all := map[string]fs.FileInfo{}
	entries, _ := os.ReadDir(s.Dir)
	for _, e := range entries {
		id, isPartial := strings.CutSuffix(idPrefix+e.Name(), partial)
		if !isPartial || imagearchive.CheckID(id) != nil || s.IsReceiving(id) {
			continue
		}
		if info, err := e.Info(); err == nil {
			all[id] = info
		}
	}
	return all
}

// Spare returns how many bytes a push can count on. That includes interrupted uploads, which it resumes or displaces.
func (s *Store) Spare() (uint64, error) {
	room, err := s.Room()
	for _, info := range s.interrupted() {
		room += min(uint64(info.Size()), math.MaxUint64-room) // without overflowing
	}
	return room, err
}

// makeRoom reports whether some bytes fit. If they don't, it first removes all uploads that have no writer.
func (s *Store) makeRoom(need uint64) (bool, error) {
	room, err := s.Room()
	if err != nil {
		return false, err
	}
	if room >= need {
		return true, nil
	}
	for id, info := range s.interrupted() {
		afterLastWrite := info.ModTime().Add(time.Nanosecond) // an upload that was resumed meanwhile stays
		if err := s.remove(id, filepath.Join(s.Dir, info.Name()), afterLastWrite); err != nil {
			return false, err
		}
	}
	room, err = s.Room()
	return room >= need, err
}
