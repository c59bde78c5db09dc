package copier

import (
	"os"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	maxSingleSyncs = 256     // with more changed files, the whole file system is synced
	writeBehind    = 8 << 20 // bytes of a file after which the kernel is told to start writing them
)

// syncer makes what was written durable. It syncs a few files one by one, so that a last pass doesn't wait for what
// other tasks have written to the same disk.
type syncer struct {
	top   *folder
	files []*os.File
	whole bool // the whole file system has to be synced
	dirty int  // bytes that the kernel wasn't told to write yet

	off     bool // nothing has to be durable
	hurried bool // tasks are waiting for the pass, so it skips the hints to the kernel, which may block
}

// wrote notes a write, so that the disk works while the copy goes on.
func (s *syncer) wrote(f *os.File, size int) {
	s.dirty += size
	if s.dirty >= writeBehind && !s.hurried {
		s.dirty = 0
		unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // only a hint
	}
}

// add takes over a changed file or folder, and closes it sooner or later.
func (s *syncer) add(f *os.File) error {
	if len(s.files) == maxSingleSyncs {
		s.whole = true
	}
	if s.whole || s.off {
		return failure("write", f.Name(), f.Close())
	}
	s.files = append(s.files, f)
	return nil
}

// addFolder notes a changed folder, which stays the caller's.
func (s *syncer) addFolder(d *folder) error {
	if s.whole || s.off {
		return nil
	}
	fd, err := unix.FcntlInt(uintptr(d.fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return failure("sync", d.path(""), err)
	}
	return s.add(os.NewFile(uintptr(fd), d.path("")))
}

// keepingAlive calls alive each second until slow returns.
func keepingAlive(alive func(), slow func() error) error {
	done := make(chan error)
	go func() { done <- slow() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(time.Second):
			alive()
		}
	}
}

func (s *syncer) sync() error {
	if s.whole && !s.off {
		if err := unix.Syncfs(s.top.fd); err != nil {
			return failure("sync", s.top.top, err)
		}
	}
	// Syncs at the same time share the commits of the journal. They also follow syncfs, which reports no errors
	// before Linux 5.8.
	var group errgroup.Group
	group.SetLimit(16)
	for _, f := range s.files {
		group.Go(func() error { return failure("sync", f.Name(), f.Sync()) })
	}
	return group.Wait()
}

func (s *syncer) close() {
	for _, f := range s.files {
		f.Close()
	}
}
