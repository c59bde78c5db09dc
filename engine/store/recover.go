package store

import (
	"cmp"
	"errors"
	"fmt"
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
	return offline(c, func(f files) error {
		if err := f.checkRecoverable(c.Dir); err != nil {
			return err
		}
		rc := raft.DefaultConfig()
		rc.LocalID, rc.Logger = raft.ServerID(c.NodeID), raftLogger(c.logger())
		machine := &fsm{s: &Store{state: state.New()}}
		err := raft.RecoverCluster(rc, amended{machine, amend}, f.logs, f.stable, f.snaps, noTransport(), soleVoter(c))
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
	if isIncomplete, err := f.isRejoining(); err != nil || isIncomplete {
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
	return offline(c, func(f files) error {
		if known, err := raft.HasExistingState(f.logs, f.stable, f.snaps); err != nil || known {
			return errors.Join(fmt.Errorf("there is a log in %s already", c.Dir), err)
		}
		const term, configIndex = 1, 1
		index := max(v.Index(), 1)
		sink, err := f.snaps.Create(raft.SnapshotVersionMax, index, term, soleVoter(c), configIndex, noTransport())
		if err != nil {
			return fmt.Errorf("cannot write the snapshot: %w", err)
		}
		if err := (snapshot{v}).Persist(sink); err != nil {
			return fmt.Errorf("cannot write the snapshot: %w", err)
		}
		return f.stable.SetUint64(termKey, term)
	})
}

// offline runs do with the files of a store that isn't running.
func offline(c Config, do func(files) error) error {
	f, err := openFiles(c)
	if err != nil {
		return err
	}
	return errors.Join(do(f), f.close())
}

func soleVoter(c Config) raft.Configuration {
	self := raft.Server{ID: raft.ServerID(c.NodeID), Address: raft.ServerAddress(c.Address)}
	return raft.Configuration{Servers: []raft.Server{self}}
}

// noTransport returns a transport that only encodes addresses.
func noTransport() raft.Transport {
	_, t := raft.NewInmemTransport("")
	return t
}
