package store

import (
	"sync/atomic"
	"time"

	"orch/internal/wake"
)

// compactAfter is the size of log entries, in bytes, that an engine replays in about two seconds when it starts.
const compactAfter = 16 << 20

// bytesPerTask is about what a task and its slot take in a snapshot.
const bytesPerTask = 300

// growth is how much the log has grown since the last snapshot. Raft only counts entries, but a million tasks take few.
type growth struct {
	bytes atomic.Int64
	due   wake.Signal // bytes exceeds compactAfter
}

// A log that grows by less than calmGrowth bytes in calmFor is calm. During a release it has to stay so for
// calmInRelease, as it also rests while a large pass is being planned.
const (
	calmFor       = 2 * time.Second
	calmInRelease = 10 * time.Second
	calmGrowth    = 1 << 20
)

// compact writes a snapshot whenever the log has grown by compactAfter, until the store is closed.
func (s *Store) compact() {
	for s.await(s.growth.due.C()) {
		if s.awaitSnapshotDue() {
			_ = s.Snapshot() // raft logs the error, and tries again by itself
		}
	}
}

// awaitSnapshotDue samples the growth of the log until it is a good time for a snapshot. It returns false if raft has
// written one by itself meanwhile, or if the store is closed.
func (s *Store) awaitSnapshotDue() bool {
	var calm time.Duration // for how long the log has been calm
	for {
		before := s.growth.bytes.Load()
		if before <= compactAfter { // each snapshot resets the count
			return false
		}
		if !s.sleep(calmFor) {
			return false
		}
		grown := s.growth.bytes.Load()
		if grown-before < calmGrowth {
			calm += calmFor
		} else {
			calm = 0
		}
		if !s.Replayed() {
			continue // replayed entries count as growth too, but a snapshot now would lack the rest of them
		}
		v := s.View()
		_, tasks := v.Size()
		if snapshotDue(grown, tasks, calm, len(v.OpenReleases()) > 0) {
			return true
		}
	}
}

// snapshotDue reports whether to write a snapshot after the log has grown by some bytes. As its cost grows with the
// state, it waits until the log is calm, or as large as the snapshot would be.
func snapshotDue(grown int64, tasks int, calm time.Duration, releasing bool) bool {
	if grown <= compactAfter {
		return false
	}
	if snapshotSize := int64(tasks) * bytesPerTask; grown > snapshotSize {
		return true
	}
	if releasing {
		return calm >= calmInRelease
	}
	return calm >= calmFor
}
