package store

import (
	"sync"
	"time"
)

// commitWatch measures how long the commit index has stood still while changes wait. Its methods may be called
// concurrently.
type commitWatch struct {
	mu     sync.Mutex
	calls  int       // that raft hasn't answered
	commit uint64    // the commit index at since
	since  time.Time // zero: nothing waits
}

// observe notes a change in the number of open calls, and raft's indexes. It returns the length of the stall.
func (w *commitWatch) observe(now time.Time, addedCalls int, commit, last uint64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.calls += addedCalls
	// An open call waits even if no entry does: raft raises the last index only after the write to the disk.
	isWaiting := w.calls > 0 || last > commit
	if !isWaiting {
		w.since = time.Time{}
		return 0
	}
	if w.since.IsZero() || commit > w.commit { // the wait begins, or starts over after a commit
		w.commit, w.since = commit, now
	}
	return now.Sub(w.since)
}

func (w *commitWatch) openCalls() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.calls
}

func (s *Store) noteCallBegun() { s.observeCommits(+1) }
func (s *Store) noteCallEnded() { s.observeCommits(-1) }

func (s *Store) observeCommits(addedCalls int) time.Duration {
	return s.commits.observe(time.Now(), addedCalls, s.raft.CommitIndex(), s.raft.LastIndex())
}

// Stalled returns how long changes have been waiting without any commit. It is 0 unless this engine leads.
func (s *Store) Stalled() time.Duration {
	if !s.Leads() {
		return 0
	}
	return s.observeCommits(0)
}

// Committed returns the index of the last entry that this engine knows to be committed.
func (s *Store) Committed() uint64 { return s.raft.CommitIndex() }
