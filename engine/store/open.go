package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"

	"orch/engine/state"
)

// Open opens the store in c.Dir and creates it if it is missing. A store that was never part of a cluster
// waits for Bootstrap or for a leader that adds it. A lone voter becomes leader immediately. If its files are
// damaged, Open returns a DamageError and changes nothing.
func Open(c Config) (*Store, error) {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.Timing = cmp.Or(c.Timing, defaultTiming)
	f, err := openFiles(c)
	if err != nil {
		return nil, err
	}
	if c.disk != nil { // tests make writes fail
		f.logs, f.stable = c.disk(f.logs, f.stable)
	}
	s, err := openWith(c, f)
	if err != nil {
		f.close()
		return nil, err
	}
	return s, nil
}

// openWith starts a store on open files.
func openWith(c Config, f files) (*Store, error) {
	// Fail now if the disk takes no writes; later, writes are retried.
	if err := testWrite(f.stable); err != nil {
		return nil, fmt.Errorf("cannot write the raft log in %s: %w", c.Dir, err)
	}
	found, err := f.inspect(c)
	if err != nil {
		return nil, fmt.Errorf("cannot read the raft log in %s: %w", c.Dir, err)
	}
	s := newStore(c, f, found)
	if err := s.startRaft(c, found.join); err != nil {
		close(s.disk.closing)
		s.trans.Close()
		return nil, fmt.Errorf("cannot start raft: %w", err)
	}
	s.background.Go(s.watchLeadership)
	s.background.Go(s.watchWrites)
	s.background.Go(s.compact)
	if f.repaired != "" { // openFiles has set a damaged snapshot aside
		s.noteRepair(f.repaired)
	}
	// An engine with an incomplete log must not stand for election. It is rejoining if its log replaces a damaged one
	// (rejoin.go), and joining if it is new (join.go). awaitLog lifts that ban once the log is long enough.
	switch {
	case found.isRejoining:
		s.background.Go(func() { s.awaitLog(found.removal.isReached) })
	case found.join != nil:
		s.background.Go(func() { s.awaitLog(found.join.isReached) })
	default:
		s.standIfAlone()
	}
	return s, nil
}

// logStatus is what a log says about its engine when it is opened.
//
// An engine whose log is damaged is removed from the voters, and added again with an empty log. That log records the
// index of the removal. Once it reaches that index, it has all committed entries that the engine has forgotten.
type logStatus struct {
	lastCommand uint64   // index; 0: it has none
	removal     Removal  // zero unless the log replaces a damaged one
	isRejoining bool     // the log doesn't reach the removal yet
	join        *joining // nil unless the log began empty and hasn't caught up; always nil with isRejoining
}

func (f *files) inspect(c Config) (logStatus, error) {
	last, err := lastCommand(f.logs)
	if err != nil {
		return logStatus{}, err
	}
	removal, reached, err := f.removal() // reached is also true if there is no removal
	if err != nil {
		return logStatus{}, err
	}
	found := logStatus{lastCommand: last, removal: removal, isRejoining: !reached}
	if c.Joins && !found.isRejoining {
		found.join, err = f.joining()
	}
	return found, err
}

func newStore(c Config, f files, found logStatus) *Store {
	s := &Store{
		state:             state.New(),
		log:               c.Logger,
		id:                raft.ServerID(c.NodeID),
		timing:            c.Timing,
		proposed:          c.Proposed,
		leading:           make(chan bool, 16),
		lastCommandAtOpen: found.lastCommand,
		lastCommandLost:   found.removal.StateIndex,
		files:             f,
		disk:              newRetryLog(f, c.Dir, c.Logger),
		resign:            &resignation{raftLeads: make(chan bool, 16)},
		stopped:           make(chan struct{}),
	}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: newPatientLayer(c.Layer), MaxPool: maxPool, Timeout: stallTimeout, Logger: raftLogger(c.Logger),
		// In raft 1.7, a pipeline can deadlock after its follower rejects a request, and it has no measurable benefit.
		MaxRPCsInFlight: 1,
	})
	s.trans = newTransport(network, c.Address, s.resign, newPacer(c.Timing.Heartbeat), s.disk)
	s.rejoining.Store(found.isRejoining)
	return s
}

// startRaft starts raft. join is nil unless the engine is joining.
func (s *Store) startRaft(c Config, join *joining) (err error) {
	defer func() {
		// raft.NewRaft panics if it can't read an entry of the log. It has started nothing by then.
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
		if damage := context.Cause(s.Damage()); err != nil && damage != nil {
			err = damage // callers must be able to recognize it
		}
	}()
	config := s.raftConfig(c)
	var trans raft.Transport = s.trans
	if s.Rejoining() || join != nil { // it must not stand for election before awaitLog allows that
		config.HeartbeatTimeout, config.ElectionTimeout = never, never
		trans = s.startFilter(join) // notes how far a new log must get, or refuses votes while rejoining
	}
	machine := &fsm{s: s}
	snaps := &watchedSnapshots{SnapshotStore: s.files.snaps}
	s.raft, err = raft.NewRaft(config, machine, s.disk, s.disk, snaps, trans)
	if err != nil {
		if machine.tooNew != nil { // a snapshot needs a newer orch, which raft's own error doesn't say
			return machine.tooNew
		}
		return errors.Join(err, s.files.snapshotError())
	}

	s.disk.running.Store(true) // from now on, damage blocks raft's goroutines; see retryLog.halt
	if c.Dir != "" {           // snapshots in memory can't be damaged
		// Raft lists the snapshots before it sends one to another engine, which prompts repair to check them.
		<-snaps.listed.C() // discards the signal from NewRaft, which always lists them, so this doesn't block
		s.background.Go(func() { s.repair(c.Dir, snaps.listed.C()) })
	}
	s.trans.raft.Store(s.raft)
	s.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, ok := o.Data.(raft.LeaderObservation); ok {
			s.leaderChanged.Set()
		}
		return false // this filter does the work, so the observer needs no channel
	}))
	s.leaderChanged.Set() // raft may have found a leader before the observer was there
	return nil
}

func (s *Store) raftConfig(c Config) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = s.id
	rc.HeartbeatTimeout, rc.ElectionTimeout = c.Timing.Heartbeat, c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	// This is how long a leader without new entries waits before it sends followers its commit index.
	rc.CommitTimeout = c.Timing.Heartbeat * 2 / 5
	rc.Logger = raftLogger(c.Logger)
	rc.NotifyCh = s.resign.raftLeads
	rc.SnapshotThreshold = 8192 // entries; compact.go also goes by their size
	rc.TrailingLogs = cmp.Or(c.TrailingLogs, 10240)
	rc.ShutdownOnRemove = false // a leader that removes itself becomes a follower, and only Close stops raft
	rc.MaxAppendEntries = 256   // batch.go also limits their size
	return rc
}

// standIfAlone starts an election immediately if this engine is the only voter.
func (s *Store) standIfAlone() {
	voters := s.voters()
	isAlone := len(voters) == 1 && voters[0].ID == string(s.id)
	if isAlone && s.raft.State() == raft.Follower {
		s.trans.stand(s.id)
	}
}

// Bootstrap makes this engine the only voter of a new cluster. It does nothing if the store is part
// of a cluster already.
func (s *Store) Bootstrap() error {
	err := s.raft.BootstrapCluster(raft.Configuration{
		Servers: []raft.Server{{ID: s.id, Address: s.trans.LocalAddr()}},
	}).Error()
	switch {
	case errors.Is(err, raft.ErrCantBootstrap):
		return nil
	case err != nil:
		return explain("cannot create a cluster", err)
	}
	s.standIfAlone()
	return nil
}
