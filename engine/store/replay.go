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
	if s.View().Index() >= s.lastCommandBeforeRemoval && s.hasAppliedUpTo(s.lastCommandAtOpen) {
		s.replayed.Store(true)
	}
	return s.replayed.Load()
}

// hasAppliedUpTo reports whether View contains all commands that the log has up to an index.
func (s *Store) hasAppliedUpTo(index uint64) bool {
	applied := s.View().Index()
	if applied >= index {
		return true
	}
	if s.Committed() == 0 {
		return false // no leader has confirmed any of the log yet
	}
	// That entry may not be a command, or a new leader may have dropped it because it was never committed.
	last, err := lastCommand(s.files.logs)
	return err == nil && applied >= last
}
