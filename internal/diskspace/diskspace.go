// Package diskspace measures file systems.
package diskspace

import (
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"
)

// Space describes a file system in bytes, like the columns of df. What is neither used nor free is reserved for root.
type Space struct {
	Size, Used, Free uint64
	// Inodes is how many files it can have, or 0 if that isn't fixed, as with Btrfs.
	Inodes, InodesUsed uint64
}

// Use returns the fraction that is in use. It counts like df, without the blocks that are reserved for root.
func (s Space) Use() float64 { return float64(s.Used) / float64(max(s.Used+s.Free, 1)) }

// IsNearlyFull reports whether a disk needs an operator. The cleaning of images begins earlier.
func (s Space) IsNearlyFull() bool { return s.Use() >= 0.9 && s.Free < 2<<30 }

// CheckRoom returns an error if the disk, which holds a folder, has fewer free bytes than needed, or no inodes left.
func (s Space) CheckRoom(folder string, needed uint64) error {
	// Some file systems, such as many of FUSE, report no size or no inodes at all.
	switch {
	case s.Size > 0 && s.Free < needed:
		return fmt.Errorf("the disk of %s is full", folder)
	case s.Inodes > 0 && s.InodesUsed >= s.Inodes:
		return fmt.Errorf("the disk of %s has no inodes left for new files", folder)
	}
	return nil
}

// LacksInodes reports whether a file system can take few more files, however much space it has.
func (s Space) LacksInodes() bool {
	free := s.Inodes - s.InodesUsed
	return s.Inodes > 0 && free <= s.Inodes/10 && free < 50_000
}

// Of measures the file system that holds a path. Its error is an *fs.PathError.
func Of(path string) (Space, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return Space{}, &fs.PathError{Op: "cannot read the free space of", Path: path, Err: err}
	}
	unit := blockSize(&s)
	return Space{
		Size: s.Blocks * unit, Used: (s.Blocks - s.Bfree) * unit, Free: s.Bavail * unit,
		Inodes: s.Files, InodesUsed: s.Files - min(s.Ffree, s.Files),
	}, nil
}
