package proxy

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

var errClaimed = errors.New("a proxy process with its number already runs")

// claim reserves a number until the file is closed. An agent may reuse the number of a process that it has abandoned,
// although that is still starting.
func claim(dir string, number int) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(dir, lockFile(number)), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, errClaimed
		}
		return nil, fmt.Errorf("cannot lock %s: %w", f.Name(), err)
	}
	return f, nil
}

// nextNumber returns the number for a new process. It skips a number that an abandoned process has locked.
func (c *Proxy) nextNumber() (int, error) {
	number := 1
	if all := c.numbers(); len(all) > 0 {
		number = all[len(all)-1] + 1
	}
	for ; ; number++ {
		lock, err := claim(c.Dir, number)
		if err == nil {
			// Closing alone may not release the lock: a child that another goroutine has just forked shares the open
			// file until its exec. The new process would then find its number taken.
			return number, errors.Join(unix.Flock(int(lock.Fd()), unix.LOCK_UN), lock.Close())
		}
		if !errors.Is(err, errClaimed) {
			return 0, err
		}
	}
}

// numbers returns the numbers of the processes that have a socket, in order.
func (c *Proxy) numbers() (all []int) {
	entries, _ := os.ReadDir(c.Dir) // empty if there is no folder
	for _, e := range entries {
		if n, ok := numbered(e.Name()); ok {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all
}
