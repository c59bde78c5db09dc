package store

import (
	"errors"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// lastCommand returns the index of the newest command in a log, or 0 if it has none. It returns a *state.TooNewError if
// the cluster had a newer command set by then: Apply would refuse entry after entry, and the engine would serve the
// state from before them. The newest command is enough for that check, because a cluster's set never decreases.
func lastCommand(logs raft.LogStore) (uint64, error) {
	first, err := logs.FirstIndex()
	if err != nil {
		return 0, err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return 0, err
	}
	for i := last; i >= first && i > 0; i-- {
		var l raft.Log
		err := logs.GetLog(i, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			continue // a snapshot that was installed by a leader leaves a gap before it
		}
		if err != nil {
			return 0, err
		}
		if l.Type == raft.LogCommand {
			return i, checkSet(l.Data)
		}
	}
	return 0, nil
}

// checkSet returns an error if a log entry is of a newer command set, or raises the cluster to one.
func checkSet(entry []byte) error {
	c := &api.Command{}
	if proto.Unmarshal(entry, c) != nil {
		return nil // every engine refuses it alike
	}
	if set := max(c.Version, c.GetSetCluster().GetVersion()); set > state.CommandSet {
		return &state.TooNewError{Set: set}
	}
	return nil
}

// Replayed reports whether View contains all commands that were in this engine's log when it was
// opened, or in the damaged log that this one replaces. Until then, a View is outdated, and nothing on this host may be
// changed to match it.
func (s *Store) Replayed() bool {
	if s.replayed.Load() {
		return true
	}
	applied, needed := s.state.View().Index(), s.lastCommandAtOpen
	// A new leader drops the entries that were never committed, so the command that this engine waits for may be gone.
	// Once a leader has committed anything, the log's present last command is enough too. If that is a later one, the
	// wait still ends at lastCommandAtOpen, because each call starts from there. After an error, the next call retries.
	if applied < needed && s.Committed() > 0 {
		if last, err := lastCommand(s.files.logs); err == nil {
			needed = last
		}
	}
	// lastCommandLost is 0 unless this log replaces a damaged one. Then it is the last command that was applied when
	// the leader removed this engine from the voters. That command is committed, so no leader drops it.
	if applied >= max(needed, s.lastCommandLost) {
		s.replayed.Store(true)
	}
	return s.replayed.Load()
}
