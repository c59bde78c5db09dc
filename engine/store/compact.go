package store

import (
	"sync/atomic"

	"orch/engine/wake"
)

// leastReplay is the size of log entries, in bytes, that an engine replays in about two seconds when it starts.
const leastReplay = 32 << 20

// bytesPerTask is about what a task and its slot take in a snapshot.
const bytesPerTask = 300

// growth is how much the log has grown since the last snapshot. Raft only counts entries, but a million tasks take few.
type growth struct {
	bytes atomic.Int64
	due   wake.Signal
}

// large reports whether a snapshot is worth its cost, which grows with the state.
func (s *Store) large() bool {
	_, tasks := s.View().Size()
	return s.growth.bytes.Load() > int64(max(leastReplay, tasks*bytesPerTask/2))
}

// compact writes a snapshot whenever the log has grown large, until the store is closed.
func (s *Store) compact() {
	for {
		select {
		case <-s.resign.end:
			return
		case <-s.growth.due.C():
			if s.large() {
				_ = s.Snapshot() // raft logs it, and tries again by itself
			}
		}
	}
}
