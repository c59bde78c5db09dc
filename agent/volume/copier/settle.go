package copier

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// settleTime is how old a file's last change must be for the file to count as settled. A write sets the file's times
// before its data arrives, and the kernel's clock for files advances in ticks. Tests shorten it.
var settleTime = time.Second

// stampChecker knows on which file systems a stamp shows every change.
type stampChecker map[uint64]bool // by device

// isReliable reports whether n is on a file system that updates a file's times at the first write to a clean mapped
// page. tmpfs never cleans pages, overlayfs may map another file than it syncs, and network file systems cache times.
func (c stampChecker) isReliable(fd int, n inode) bool {
	ok, known := c[n.dev]
	if !known {
		var st unix.Statfs_t
		if unix.Fstatfs(fd, &st) == nil {
			switch uint32(st.Type) {
			case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
				ok = true
			}
		}
		c[n.dev] = ok
	}
	return ok
}

// maxSingleSettles is how many files a pass syncs one by one. Each may flush the disk's cache, even if it is clean.
const maxSingleSettles = 32

// settler prepares the source's files for being read.
type settler struct {
	stamps stampChecker
	alive  func()
	count  int                  // of the files that were old enough to be settled
	synced map[uint64]time.Time // by device: when the sync of the whole file system began; zero if it failed
}

// newSettler returns a settler that keeps calling alive during a long sync.
func newSettler(alive func()) settler {
	return settler{stamps: stampChecker{}, synced: map[uint64]time.Time{}, alive: alive}
}

// settle reports whether each later change of a file will change its stamp. A write to a mapped page that is already
// dirty doesn't, so the file is synced first: that protects its pages against writes again.
func (s *settler) settle(f *os.File, n inode) (bool, error) {
	fd := int(f.Fd())
	now := clock(unix.CLOCK_REALTIME_COARSE)
	settlesAt := n.ctime.time().Add(settleTime)
	if n.ctime.nsec == 0 {
		settlesAt = settlesAt.Add(time.Second) // The file system may store whole seconds.
	}
	if !s.stamps.isReliable(fd, n) || !settlesAt.Before(now) {
		return false, nil
	}
	synced, tried := s.synced[n.dev]
	s.count++
	if s.count > maxSingleSettles && !tried {
		// An error may concern any file of the file system, so the files are then synced one by one after all.
		if keepingAlive(s.alive, func() error { return unix.Syncfs(fd) }) == nil {
			synced = now
		}
		s.synced[n.dev] = synced
	}
	if settlesAt.Before(synced) { // The sync of the whole file system has covered its last change.
		return true, nil
	}
	switch err := unix.Fdatasync(fd); err {
	case nil:
		return true, nil
	case unix.ENOSPC, unix.EDQUOT, unix.EROFS, unix.EINTR:
		return false, nil // The data can still be read, and such a disk is a good reason to move it.
	default:
		return false, err
	}
}

// awaitTick returns when a change of a file would get a later time than all changes so far.
func awaitTick() {
	start := clock(unix.CLOCK_REALTIME)
	for range 100 { // The wait is bounded, because the clock may be set back meanwhile.
		if clock(unix.CLOCK_REALTIME_COARSE).After(start) {
			return
		}
		unix.Nanosleep(&unix.Timespec{Nsec: 1e6}, nil)
	}
}

func clock(id int32) time.Time {
	var now unix.Timespec
	unix.ClockGettime(id, &now)
	return time.Unix(now.Unix())
}
