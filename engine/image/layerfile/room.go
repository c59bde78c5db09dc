package layerfile

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// Layers leave a twentieth of a disk free, within these bounds. That is room for the log and its snapshots, and far
// above the point where an engine counts as unfit.
const smallestReserve, largestReserve = 64 << 20, 1 << 30

// DiskRoom returns how many bytes of layers fit on the file system of dir.
func DiskRoom(dir string) (uint64, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(dir, &s); err != nil {
		return 0, fmt.Errorf("cannot read the free space of %s: %w", dir, err)
	}
	free, reserve := s.Bavail*uint64(s.Bsize), min(max(s.Blocks*uint64(s.Bsize)/20, smallestReserve), largestReserve)
	return free - min(free, reserve), nil
}
