package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// Lock locks a data directory for this process. The lock is released when the process ends, however it ends.
func Lock(dir string) (unlock func(), err error) {
	path := filepath.Join(dir, "lock")
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data folder: %w", err)
	}
	if err := flock(f); err != nil {
		defer f.Close()
		if !errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("cannot lock the data folder %s: %w", dir, err)
		}
		return nil, &InUseError{Dir: dir, PID: holder(f)}
	}
	if err := f.Truncate(0); err == nil {
		_, _ = fmt.Fprintln(f, os.Getpid()) // for InUse; the lock itself is what counts
	}
	return func() { f.Close() }, nil
}

// flock takes the exclusive lock. Two kinds of holders can be in its way. Another orch holds it exclusively, and only
// gets exitTimeout, in case it is just exiting. A call of InUse holds it shared for an instant, but a busy machine may
// suspend that process, so it gets sharedTimeout. InUse tells the two apart, as it only fails on an exclusive lock.
func flock(f *os.File) error {
	const exitTimeout, sharedTimeout = 100 * time.Millisecond, 10 * time.Second
	again := time.NewTicker(5 * time.Millisecond)
	defer again.Stop()
	for start := time.Now(); ; <-again.C {
		err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		if !errors.Is(err, syscall.EWOULDBLOCK) || time.Since(start) > sharedTimeout {
			return err
		}
		if _, used := InUse(filepath.Dir(f.Name())); used && time.Since(start) > exitTimeout {
			return err
		}
	}
}

// holder returns the process id in the lock file, or "".
func holder(f *os.File) string {
	b := make([]byte, 20)
	n, _ := f.ReadAt(b, 0) // the file is shorter than b, so this always ends with an error
	return strings.TrimSpace(string(b[:n]))
}

// InUse reports whether a process uses the data folder, and its id, which is "" until that process has
// written it.
func InUse(dir string) (pid string, used bool) {
	f, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR, 0)
	if err != nil {
		return "", false
	}
	defer f.Close()
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
		return "", false
	}
	return holder(f), true
}

// InUseError means that another process uses the data directory.
type InUseError struct{ Dir, PID string }

func (e *InUseError) Error() string {
	return fmt.Sprintf("the data folder %s is in use by another orch (process %s)", e.Dir, e.PID)
}
