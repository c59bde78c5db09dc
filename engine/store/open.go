package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"orch/engine/state"
)

// Open opens the store in c.Dir and creates it if it is missing. A store that was never part of a cluster
// waits for Bootstrap or for a leader that adds it. A lone voter becomes leader immediately. If its files are
// damaged, Open returns a DamageError and changes nothing.
func Open(c Config) (*Store, error) {
	c.Logger = c.logger()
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
	if err := s.startRaft(c, found.catchUp); err != nil {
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
	if found.catchUp != nil {
		s.background.Go(func() { s.enableElectionsAfter(found.catchUp) })
	} else {
		s.standIfAlone()
	}
	return s, nil
}

// logStatus is what a log says about its engine when it is opened.
type logStatus struct {
	lastCommand uint64  // index; 0: it has none
	removal     Removal // zero unless the log replaces a damaged one
	catchUp     catchUp // nil: the engine may stand for election at once
}

func (f *files) inspect(c Config) (found logStatus, err error) {
	if found.lastCommand, err = lastCommand(f.logs); err != nil {
		return found, err
	}
	if found.removal, err = f.removal(); err != nil {
		return found, err
	}
	isRejoining, err := f.isRejoining()
	switch {
	case err != nil:
		return found, err
	case isRejoining:
		found.catchUp = rejoining{found.removal}
	case c.Joins:
		found.catchUp, err = f.unfinishedJoin()
	}
	return found, err
}

func newStore(c Config, f files, found logStatus) *Store {
	s := &Store{
		state:                    state.New(),
		log:                      c.Logger,
		id:                       raft.ServerID(c.NodeID),
		timing:                   c.Timing,
		proposed:                 c.Proposed,
		leading:                  make(chan bool, 16),
		lastCommandAtOpen:        found.lastCommand,
		lastCommandBeforeRemoval: found.removal.StateIndex,
		files:                    f,
		disk:                     newRetryLog(f, c.Dir, c.Logger),
		raftLeads:                make(chan bool, 16),
		stopped:                  make(chan struct{}),
	}
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: newPatientLayer(c.Layer), MaxPool: maxPool, Timeout: stallTimeout, Logger: raftLogger(c.Logger),
		// In raft 1.7, a pipeline can deadlock after its follower rejects a request, and it has no measurable benefit.
		// Without pipelines, all entries pass transport.AppendEntries.
		MaxRPCsInFlight: 1,
	})
	s.trans = newTransport(network, c.Address, newPacer(c.Timing.Heartbeat), s.disk)
	s.join, _ = found.catchUp.(*joining)
	_, isRejoining := found.catchUp.(rejoining)
	s.rejoining.Store(isRejoining)
	return s
}

// startRaft starts raft. pending is as in logStatus.catchUp.
func (s *Store) startRaft(c Config, pending catchUp) (err error) {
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
	if pending != nil {
		config.HeartbeatTimeout, config.ElectionTimeout = never, never
		trans = s.startFilter(pending)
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

	s.disk.running.Store(true) // from now on, damage blocks raft's goroutines; see retryLog.blockOnDamage
	if c.Dir != "" {           // snapshots in memory can't be damaged
		s.startSnapshotRepair(c.Dir, snaps)
	}
	s.trans.raft.Store(s.raft)
	s.observeLeader()
	return nil
}

// observeLeader feeds the channel of NewLeader.
func (s *Store) observeLeader() {
	s.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, ok := o.Data.(raft.LeaderObservation); ok {
			s.leaderChanged.Set()
		}
		return false // this filter does the work, so the observer needs no channel
	}))
	s.leaderChanged.Set() // raft may have found a leader before the observer was there
}

func (s *Store) raftConfig(c Config) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = s.id
	rc.HeartbeatTimeout, rc.ElectionTimeout = c.Timing.Heartbeat, c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	// This is how long a leader without new entries waits before it sends followers its commit index.
	rc.CommitTimeout = c.Timing.Heartbeat * 2 / 5
	rc.Logger = raftLogger(c.Logger)
	rc.NotifyCh = s.raftLeads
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
