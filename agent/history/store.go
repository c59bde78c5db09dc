// Package history keeps what a node and its services have used during the last 30 days, as the means and peaks of
// intervals of five minutes. DESIGN.md has the format and the reasons. All methods are safe for concurrent use.
package history

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"orch/agent/retention"
	"orch/engine/api"
	"orch/internal/diskspace"
)

// Config is the configuration of a Store.
type Config struct {
	Dir       string
	Disk      func() (diskspace.Space, error) // nil: it measures the file system of Dir
	Monotonic func() time.Time                // nil: time.Now
	Logger    *slog.Logger
}

// Store holds the history of a node.
type Store struct {
	cfg Config

	writing   sync.Mutex // held while files are written or deleted, which readers don't wait for
	isClosed  bool
	isFailing bool            // the last interval couldn't be written
	intact    map[string]bool // paths of the files of one day that are known to end with a whole record
	intactDay day
	clock     retention.Clock
	touched   map[day]time.Time // when this process last wrote to a day or first saw it, on the monotonic clock

	mu      sync.Mutex
	current *interval // nil: there has been no sample since the last one was written
}

// Open returns the history in a folder, which it creates once there is something to store.
func Open(cfg Config) *Store {
	if cfg.Disk == nil {
		cfg.Disk = func() (diskspace.Space, error) { return diskspace.Of(cfg.Dir) }
	}
	if cfg.Monotonic == nil {
		cfg.Monotonic = time.Now
	}
	return &Store{cfg: cfg, touched: map[day]time.Time{}}
}

// Add records a sample. If that begins a new interval, it writes the previous one, and returns its host's point.
func (s *Store) Add(sample Sample) (ended *api.HostPoint) {
	if !sample.isUsable() {
		return nil
	}
	number := intervalAt(sample.Time)
	s.mu.Lock()
	previous := s.current
	if previous == nil || previous.number != number {
		s.current = newInterval(number)
	}
	s.current.add(sample)
	hasEnded := previous != nil && previous != s.current
	s.mu.Unlock()
	if !hasEnded {
		return nil
	}
	s.save(previous, sample.Time)
	return previous.hostPoint()
}

// Close writes the unfinished interval. After that, the store writes nothing.
func (s *Store) Close() {
	s.mu.Lock()
	unfinished := s.current
	s.current = nil
	s.mu.Unlock()
	if unfinished != nil {
		s.save(unfinished, startOf(unfinished.number))
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	s.isClosed = true
}

// save writes an interval, and deletes the days that are due. An interval that can't be written is a gap.
func (s *Store) save(i *interval, now time.Time) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.isClosed {
		return
	}
	s.touched[dayOf(i.number)] = s.cfg.Monotonic()
	err := errors.Join(s.tidy(now), s.write(i))
	if err != nil && !s.isFailing {
		s.cfg.Logger.Warn("cannot store what this host has used", "error", err)
	}
	s.isFailing = err != nil
}

// write appends an interval to the files of its day. The host's record comes last: without it, readers ignore those of
// the services, so that a service whose record is missing never looks as if it had used nothing.
func (s *Store) write(i *interval) error {
	d := dayOf(i.number)
	if s.intact == nil || s.intactDay != d {
		s.intact = map[string]bool{}
		s.intactDay = d
	}
	folder := s.folderOf(d)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	for key, record := range i.versionRecords() {
		if err := s.append(filepath.Join(folder, key.series.fileName()), record); err != nil {
			return err
		}
	}
	return s.append(filepath.Join(folder, hostFile), i.hostPoint())
}
