package diskspace

import "golang.org/x/sys/unix"

// blockSize returns the unit of the counts. Bsize is only the best size for transfers, which can be larger on FUSE.
func blockSize(s *unix.Statfs_t) uint64 { return uint64(s.Frsize) }
