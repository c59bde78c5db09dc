package layerfile

import (
	"errors"
	"io/fs"
	"path/filepath"

	"orch/internal/diskspace"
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
