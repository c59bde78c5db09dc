// Package logarchive keeps the output of a node's ended tasks, in one compressed file each. DESIGN.md has the reasons.
// All methods are safe for concurrent use.
package logarchive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"orch/agent/retention"
	"orch/internal/diskspace"
	"orch/internal/wake"
)

// Config is the configuration of an archive. The zero value keeps nothing.
type Config struct {
	Dir    string
	Size   uint64                          // bytes that the logs may take, until Resize; 0: none is kept
	Disk   func() (diskspace.Space, error) // nil: it measures the file system of Dir
	Now    func() time.Time                // the wall clock; nil: time.Now
	Logger *slog.Logger
}

// Archive holds the logs of ended tasks.
type Archive struct {
	*notes
	cfg     Config
	size    atomic.Uint64
	resized wake.Signal
	load    func() // reads the headers of the files, on first use

	mu     sync.Mutex
	logs   []*Log         // oldest first
	byTask map[Key][]*Log // with the logs of its sidecars
	used   uint64
	clock  retention.Clock
}

// Open returns the archive in a folder, which it creates once there is something to store.
func Open(cfg Config) *Archive {
	if cfg.Disk == nil {
		cfg.Disk = func() (diskspace.Space, error) { return diskspace.Of(cfg.Dir) }
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	a := &Archive{cfg: cfg, notes: &notes{}, byTask: map[Key][]*Log{}}
	if cfg.Dir != "" {
		a.notes = openNotes(filepath.Join(cfg.Dir, "expected"))
	}
	a.size.Store(cfg.Size)
	a.load = sync.OnceFunc(a.scan)
	return a
}

// Run deletes the logs that are too old or have no room, until ctx ends.
func (a *Archive) Run(ctx context.Context) {
	for ctx.Err() == nil {
		a.tidy()
		select {
		case <-ctx.Done():
		case <-a.resized.C():
		case <-time.After(time.Minute):
		}
	}
}

// Resize sets how many bytes the logs may take. It doesn't block.
func (a *Archive) Resize(size uint64) {
	if a.size.Swap(size) != size {
		a.resized.Set()
	}
}

// Logs returns the logs of a task and its sidecars.
func (a *Archive) Logs(k Key) []*Log {
	a.load()
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.byTask[k])
}

// Log returns the log of a task or of a sidecar's run, or nil.
func (a *Archive) Log(k Key) *Log {
	a.load()
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.find(k)
}

func (a *Archive) find(k Key) *Log {
	for _, l := range a.byTask[k.main()] {
		if l.Key == k {
			return l
		}
	}
	return nil
}

// add records a log whose file exists; a.mu is held.
func (a *Archive) add(l *Log) {
	l.added = time.Now()
	a.logs = append(a.logs, l)
	a.used += l.size
	a.byTask[l.main()] = append(a.byTask[l.main()], l)
}

const (
	suffix     = ".log.zst"
	unfinished = ".new"
)

// path returns the file of a log. Its name is a hash, because ids have slashes and may be too long for a name.
func (a *Archive) path(k Key) string {
	return filepath.Join(a.cfg.Dir, fmt.Sprintf("%d-%s%s", k.Created, hash(k.ID), suffix))
}

func hash(id string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(id))) }

// scan finds the logs in the folder. It deletes what a crash has left, and files that no longer say whose they are.
func (a *Archive) scan() {
	files, err := os.ReadDir(a.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.cfg.Logger.Warn("cannot read the log archive", "error", err)
	}
	var found []*Log
	for _, f := range files {
		path := filepath.Join(a.cfg.Dir, f.Name())
		if strings.HasSuffix(path, unfinished) {
			a.remove(path)
		}
		if !strings.HasSuffix(path, suffix) {
			continue
		}
		l, err := readHeader(path)
		isMisnamed := err == nil && a.path(l.Key) != path // Read and evict would never find the file
		switch {
		case errors.Is(err, errDamaged), isMisnamed:
			a.cfg.Logger.Warn("deleting a damaged file from the log archive", "file", path)
			a.remove(path)
		case err != nil:
			a.cfg.Logger.Warn("cannot read an archived log", "error", err)
		default:
			found = append(found, l)
		}
	}
	slices.SortStableFunc(found, func(x, y *Log) int { return cmp.Compare(x.Saved, y.Saved) })
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, l := range found {
		a.add(l)
	}
}

func (a *Archive) remove(path string) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		a.cfg.Logger.Warn("cannot delete an archived log", "error", err)
	}
}
