package store

import (
	"sync/atomic"
	"time"

	"orch/engine/wake"
)

// leastReplay is the size of log entries, in bytes, that an engine replays in about two seconds when it starts.
const leastReplay = 16 << 20

// bytesPerTask is about what a task and its slot take in a snapshot.
const bytesPerTask = 300

// growth is how much the log has grown since the last snapshot. Raft only counts entries, but a million tasks take few.
type growth struct {
	bytes atomic.Int64
	due   wake.Signal
}

// A log that grows by less than calmGrowth bytes in calmFor is calm.
const (
	calmFor    = 2 * time.Second
	calmGrowth = 1 << 20
)

// compact writes a snapshot whenever the log has grown by leastReplay, until the store is closed. As its cost grows
// with the state, it waits until the log is calm, or as large as the snapshot would be.
func (s *Store) compact() {
	for {
		select {
		case <-s.resign.end:
			return
		case <-s.growth.due.C():
		}
		before := s.growth.bytes.Load()
		select {
		case <-s.resign.end:
			return
		case <-time.After(calmFor):
		}
		_, tasks := s.View().Size()
		now := s.growth.bytes.Load()
		if now > leastReplay && s.Replayed() && (now-before < calmGrowth || now > int64(tasks*bytesPerTask)) {
			_ = s.Snapshot() // raft logs it, and tries again by itself
		}
	}
}
