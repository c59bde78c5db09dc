package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/atomicfile"
)

// How an engine replaces a damaged log. It has forgotten its votes and the entries that it has acknowledged, so it must
// not simply continue as a voter with an empty log. Package engine/membership takes these steps:
//  1. The leader removes the engine from raft's configuration (Expel).
//  2. The engine sets its files aside, and creates an empty log that records this removal (Reset).
//  3. The leader adds it again. It stays out of elections until its log has reached the removal (Rejoining). By then
//     it has all committed entries that it had forgotten.

// Removal is the place in the log where an engine was removed from the voters.
type Removal struct {
	Index, Term uint64
	StateIndex  uint64 // of the last command that was applied by then
}

// isReached reports whether a log with this last index contains the removal.
func (r Removal) isReached(last uint64) bool { return last >= r.Index }

// Expel removes a server whose log is damaged, and returns where that was committed. It commits an entry even if there
// is no such server, as an earlier removal may not be committed yet.
func (s *Store) Expel(ctx context.Context, id string) (Removal, error) {
	term := s.raft.CurrentTerm()
	var removed raft.IndexFuture
	err := s.change(ctx, func(timeout time.Duration) raft.Future {
		removed = s.raft.RemoveServer(raft.ServerID(id), anyConfiguration, timeout)
		return removed
	})
	if err != nil {
		return Removal{}, err
	}
	if s.raft.CurrentTerm() != term { // after an election, the term of the removal's entry isn't known
		return Removal{}, ErrNotLeader
	}
	return Removal{Index: removed.Index(), Term: term, StateIndex: s.View().Index()}, nil
}

// removalKey is the name under which a log that replaces a damaged one stores the engine's Removal.
var removalKey = []byte("orch-removal")

// Reset sets the files of a closed store aside, see SetAside, and creates an empty log for an engine that the leader
// has removed. The new log appears whole or not at all, so after a crash the log is damaged, missing or ready.
func Reset(c Config, at Removal) (aside string, err error) {
	fresh := c
	fresh.Dir, fresh.Replicated = filepath.Join(c.Dir, logFile+".new"), false
	if err := os.RemoveAll(fresh.Dir); err != nil {
		return "", fmt.Errorf("cannot create a new raft log: %w", err)
	}
	defer os.RemoveAll(fresh.Dir)
	err = offline(fresh, func(f files) error {
		record, err := json.Marshal(at)
		if err != nil {
			return err
		}
		// With the term, it accepts entries only from leaders that know of its removal.
		return errors.Join(f.stable.Set(removalKey, record), f.stable.SetUint64(termKey, at.Term))
	})
	if err != nil {
		return "", fmt.Errorf("cannot create a new raft log: %w", err)
	}
	if aside, err = SetAside(c.Dir); err != nil {
		return "", err
	}
	if err := os.Rename(filepath.Join(fresh.Dir, logFile), filepath.Join(c.Dir, logFile)); err != nil {
		return aside, fmt.Errorf("cannot create a new raft log: %w", err)
	}
	return aside, atomicfile.Sync(c.Dir)
}

// removal returns the removal that the log was created for, or the zero value.
func (f *files) removal() (at Removal, err error) {
	record, _ := f.stable.Get(removalKey) // nil if it is missing
	if record != nil && json.Unmarshal(record, &at) != nil {
		return at, corrupt(f.guard.path, "the record of its last removal is invalid")
	}
	return at, nil
}

// isRejoining reports whether the log replaces a damaged one, and has yet to reach the engine's removal.
func (f *files) isRejoining() (bool, error) {
	removal, err := f.removal()
	if err != nil || removal == (Removal{}) {
		return false, err
	}
	last, err := f.lastIndex()
	return !removal.isReached(last), err
}

// Rejoining reports whether the log replaces a damaged one and doesn't reach the engine's removal yet. Until then, its
// newest configuration is one of the past, in which the engine may be a voter, even the only one. So the engine neither
// votes nor stands for election.
func (s *Store) Rejoining() bool { return s.rejoining.Load() }

var errRejoining = errors.New("this engine has lost its log and doesn't vote yet")

// rejoining is the catchUp of an engine whose log replaces a damaged one.
type rejoining struct{ Removal }

// admit refuses the requests of elections while the engine is rejoining.
func (rejoining) admit(s *Store, request any) error {
	switch request.(type) {
	case *raft.RequestVoteRequest, *raft.RequestPreVoteRequest, *raft.TimeoutNowRequest:
		if s.Rejoining() {
			return errRejoining
		}
	}
	return nil
}
