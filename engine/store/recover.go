package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
	"orch/engine/state"
)

// Recover makes the store in c.Dir the only voter of its cluster. All entries of its log count, even
// ones that a majority may never have committed. It is for the permanent loss of the other engines: any
// that return must join again. The commands of amend are applied to the recovered state, before anything acts on it.
func Recover(c Config, amend ...Amendment) error {
	// An empty log in place of a missing one would hide that the engine has lost its votes.
	if _, err := os.Stat(filepath.Join(c.Dir, logFile)); errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("there is nothing in %s to recover: %w", c.Dir, Missing(c.Dir))
	}
	return offline(c, func(rc *raft.Config, s *Store, f files, alone raft.Configuration) error {
		if err := f.checkRecoverable(c.Dir); err != nil {
			return err
		}
		machine := &fsm{s: s}
		err := raft.RecoverCluster(rc, amended{machine, amend}, f.logs, f.stable, f.snaps, noTransport(), alone)
		if err != nil {
			// If a snapshot needs a newer orch, raft's own error doesn't say so.
			return fmt.Errorf("cannot recover: %w", cmp.Or(machine.tooNew, err))
		}
		return f.stable.SetUint64(joinKey, 0) // it stops joining, as no leader will send the rest of the log
	})
}

// checkRecoverable returns an error if the log in dir is empty, incomplete, or needs a newer orch.
func (f *files) checkRecoverable(dir string) error {
	last, err := f.logs.LastIndex()
	if err != nil {
		return fmt.Errorf("cannot read the raft log in %s: %w", dir, err)
	}
	snapshots, err := f.snaps.List()
	isEmpty := last == 0 && len(snapshots) == 0
	if err != nil || isEmpty {
		return errors.Join(fmt.Errorf("there is nothing in %s to recover", dir), err)
	}
	// A log that replaces a damaged one is refilled by the leader, and is incomplete until it reaches the engine's
	// removal from raft (rejoin.go). For any other log, reached is true.
	if _, reached, err := f.removal(); err != nil || !reached {
		return errors.Join(fmt.Errorf("the log in %s replaces a damaged one and is still incomplete: "+
			"recover on another engine, or restore a backup", dir), err)
	}
	if _, err := lastCommand(f.logs); err != nil { // it fails for entries of a newer command set
		return fmt.Errorf("cannot read the raft log in %s: %w", dir, err)
	}
	return nil
}

// Amendment returns commands for a state.
type Amendment func(v state.View, now time.Time) []*api.Command

// amended is a state machine that applies amendments before it takes a snapshot. raft.RecoverCluster replays the log,
// takes one snapshot and deletes the log, so that is the only moment at which the recovered state can be changed.
type amended struct {
	*fsm
	amend []Amendment
}

func (a amended) Snapshot() (raft.FSMSnapshot, error) {
	for _, amend := range a.amend {
		v, now := a.s.View(), time.Now()
		for _, c := range amend(v, now) {
			c.Time = timestamppb.New(now)
			c.Version = min(v.Cluster().GetVersion(), state.CommandSet)
			if err := a.s.state.Apply(v.Index(), c).Err; err != nil { // they have no entry, so the index stays
				return nil, err
			}
		}
	}
	return a.fsm.Snapshot()
}

// Seed creates a log in c.Dir, which must not have one, for the only voter of a cluster with the state v. It is for the
// restore of a backup. The state is written as a snapshot, which raft loads at its next start.
func Seed(c Config, v state.View) error {
	return offline(c, func(_ *raft.Config, _ *Store, f files, alone raft.Configuration) error {
		if known, err := raft.HasExistingState(f.logs, f.stable, f.snaps); err != nil || known {
			return errors.Join(fmt.Errorf("there is a log in %s already", c.Dir), err)
		}
		const term, configIndex = 1, 1
		sink, err := f.snaps.Create(raft.SnapshotVersionMax, max(v.Index(), 1), term, alone, configIndex, noTransport())
		if err != nil {
			return fmt.Errorf("cannot write the snapshot: %w", err)
		}
		if err := (snapshot{v}).Persist(sink); err != nil {
			return fmt.Errorf("cannot write the snapshot: %w", err)
		}
		return f.stable.SetUint64(termKey, term)
	})
}

// offline runs do with the files of a store that isn't running. do also gets raft's settings, a Store that has only an
// empty state, and a configuration in which this engine is the only voter.
func offline(c Config, do func(*raft.Config, *Store, files, raft.Configuration) error) error {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	f, err := openFiles(c)
	if err != nil {
		return err
	}
	rc := raft.DefaultConfig()
	rc.LocalID, rc.Logger = raft.ServerID(c.NodeID), raftLogger(c.Logger)
	err = do(rc, &Store{state: state.New(), log: c.Logger}, f, raft.Configuration{
		Servers: []raft.Server{{ID: rc.LocalID, Address: raft.ServerAddress(c.Address)}},
	})
	return errors.Join(err, f.close())
}

// noTransport returns a transport that only encodes addresses.
func noTransport() raft.Transport {
	_, t := raft.NewInmemTransport("")
	return t
}
