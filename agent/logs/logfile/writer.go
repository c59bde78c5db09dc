// Package logfile keeps logs in files of a bounded size, which are read while they are written and rotated. Several
// processes may write to the same log.
package logfile

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"orch/internal/wake"
)

const (
	maxSize = 10 << 20 // bytes; a larger file is rotated
	files   = 3        // that are kept of a log

	// lockTimeout is how long a writer waits for another process. One that hangs must not stop the others: without the
	// lock, both may rotate the log at the same time, which removes the oldest lines too early.
	lockTimeout       = time.Second
	lockRetryInterval = time.Millisecond
)

// name returns the path of the file that has been rotated age times.
func name(path string, age int) string {
	if age == 0 {
		return path
	}
	return fmt.Sprintf("%s.%d", path, age)
}

// Writer appends to a log. It is safe for concurrent use.
type Writer struct {
	path    string
	shared  bool  // other processes write, too
	maxSize int64 // size in bytes of a file

	mu  sync.Mutex
	f   *os.File
	end int64 // size of the file after the last write; 0: unknown
}

// Open returns the only writer of the log at a path, which it creates if there is none.
func Open(path string) (*Writer, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	return &Writer{path: path, maxSize: maxSize, f: f}, nil
}

// OpenShared is Open for a log that other processes write to, too. That makes each call of Write slower.
func OpenShared(path string) (*Writer, error) {
	w, err := Open(path)
	if err == nil {
		w.shared = true
	}
	return w, err
}

func open(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_RDWR, 0o600)
}

// Write appends whole lines, which stay together in one file. If it returns an error, the first n bytes were written,
// and the next line starts on a line of its own.
func (w *Writer) Write(lines []byte) (n int, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	size := w.end
	if w.shared || size == 0 { // a sole writer knows the size after its first write
		size = w.lock()
	}
	if size > 0 && size+int64(len(lines)) > w.maxSize {
		w.rotate()
		size = w.lock()
	}
	if w.shared {
		defer func() { _ = unix.Flock(int(w.f.Fd()), unix.LOCK_UN) }()
	}
	// Unless the file ends with this writer's last complete write, its last line may lack its end.
	if size != w.end && w.isTorn(size) {
		m, err := w.f.WriteString("\n")
		if err != nil {
			return 0, err
		}
		size += int64(m)
	}
	n, err = w.f.Write(lines)
	if err != nil {
		w.end = 0 // the next write checks the file for a torn line
		return n, err
	}
	w.end = size + int64(n)
	return n, nil
}

// lock locks the log's newest file, as another process may have rotated the log, and returns its size.
func (w *Writer) lock() (size int64) {
	for {
		flock(w.f)
		own, err := w.f.Stat()
		if err != nil {
			return 0
		}
		if newest, err := os.Stat(w.path); err == nil && os.SameFile(own, newest) {
			return own.Size()
		}
		f, err := open(w.path)
		if err != nil {
			return own.Size() // the log continues in the old file
		}
		w.f.Close() // which unlocks it
		w.f, w.end = f, 0
	}
}

func flock(f *os.File) {
	ctx, cancel := context.WithTimeout(context.Background(), lockTimeout)
	defer cancel()
	for unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		if !wake.Sleep(ctx, lockRetryInterval) {
			return // the writer continues without the lock; see lockTimeout
		}
	}
}

// rotate makes room for a new file, which lock opens. If that fails, the log continues in the old one; w.mu is held.
func (w *Writer) rotate() {
	for age := files - 1; age > 0; age-- {
		_ = os.Rename(name(w.path, age-1), name(w.path, age))
	}
}

// isTorn reports whether the file ends in the middle of a line, as its writer was killed or the disk was full.
func (w *Writer) isTorn(size int64) bool {
	last := []byte{'\n'}
	_, _ = w.f.ReadAt(last, max(0, size-1))
	return last[0] != '\n'
}

// Close closes the log's file.
func (w *Writer) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.f.Close()
}
