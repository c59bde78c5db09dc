package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"orch/engine/state"
	"orch/internal/wake"
)

// Config of a store.
type Config struct {
	Dir     string // raft.db and snapshots/; "": in memory only
	NodeID  string // raft's server id
	Address string // host:port where others reach this engine; "": the layer's address
	Layer   raft.StreamLayer
	Timing  Timing // zero: 500 ms each
	Key     []byte // 32 bytes, encrypts the log and snapshots on the disk; nil: no encryption
	Logger  *slog.Logger
	// Replicated means that other engines have a copy of the log. Then Open also reports damage that a lone engine
	// could live with: to entries that a snapshot contains, or to one of the file's two meta pages.
	Replicated bool
	// Joins means that a leader fills the log if it is empty, and that Bootstrap isn't called. The engine then doesn't
	// stand for election until it has caught up.
	Joins bool
	// TrailingLogs is the number of entries kept after a snapshot; 0: 10240.
	TrailingLogs uint64
	// Proposed, if set, is called with the time that each proposal has taken.
	Proposed func(time.Duration)

	// disk, if set, wraps raft's log, so that tests can make writes fail.
	disk func(raft.LogStore, raft.StableStore) (raft.LogStore, raft.StableStore)
}

// Timing of elections. A leader that can't reach a quorum for Lease steps down. A follower without a
// heartbeat for Heartbeat starts an election, and repeats it after Election; both times are randomly
// extended to up to twice as long.
type Timing struct{ Heartbeat, Election, Lease time.Duration }

var defaultTiming = Timing{500 * time.Millisecond, 500 * time.Millisecond, 500 * time.Millisecond}

// Store is one engine's replica of the state.
type Store struct {
	raft     *raft.Raft
	proposed func(time.Duration) // may be nil
	state    *state.State
	log      *slog.Logger
	id       raft.ServerID
	timing   Timing
	leading  chan bool
	led      wake.Signal // the result of Leader may have changed
	logged   uint64      // index of the last command that was in the log when it was opened
	replaced uint64      // the same for the damaged log that this one replaces
	trans    *transport
	files    files
	disk     *retryLog
	resign   *resignation
	growth   growth
	commits  commitWatch
	caughtUp atomic.Uint64 // term in which all entries of earlier terms are applied here

	handing   atomic.Bool // a handover is in progress
	rejoining atomic.Bool
	replayed  atomic.Bool
	repaired  atomic.Pointer[repairNote]

	mu      sync.Mutex
	closing bool           // no more calls to raft
	calls   sync.WaitGroup // open calls to raft
	watchers
}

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
	if c.disk != nil {
		f.logs, f.stable = c.disk(f.logs, f.stable)
	}
	// Fail now if the disk takes no writes; later, writes are retried.
	if err := f.stable.SetUint64([]byte("orch-opened"), 1); err != nil {
		f.close()
		return nil, fmt.Errorf("cannot write the raft log in %s: %w", c.Dir, err)
	}
	logged, err := lastCommand(f.logs)
	if err != nil {
		f.close()
		return nil, fmt.Errorf("cannot read the raft log in %s: %w", c.Dir, err)
	}
	var join *joining
	removal, reached, err := f.removal()
	if err == nil && reached && c.Joins {
		join, err = f.joining()
	}
	if err != nil {
		f.close()
		return nil, fmt.Errorf("cannot read the raft log in %s: %w", c.Dir, err)
	}
	s := &Store{
		logged: logged, replaced: removal.StateIndex,
		state: state.New(), log: c.Logger, id: raft.ServerID(c.NodeID), timing: c.Timing,
		leading: make(chan bool, 16), files: f, disk: newRetryLog(f, c.Dir, c.Logger),
		resign:   &resignation{raftLeads: make(chan bool, 16), end: make(chan struct{})},
		proposed: c.Proposed,
	}
	// One request at a time: in raft 1.7, a pipeline can deadlock after its follower rejects a request,
	// and it has no measurable benefit.
	s.trans = newTransport(raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: newPatientLayer(c.Layer), MaxPool: maxPool, MaxRPCsInFlight: 1, Timeout: stallTimeout,
		Logger: raftLogger(c.Logger),
	}), c.Address, s.resign, newPacer(c.Timing.Heartbeat), s.disk)
	s.rejoining.Store(!reached)
	if err := s.start(c, join); err != nil {
		close(s.disk.closing)
		s.trans.Close()
		f.close()
		return nil, fmt.Errorf("cannot start raft: %w", err)
	}
	s.resign.work.Go(s.lead)
	s.resign.work.Go(s.watchWrites)
	s.resign.work.Go(s.compact)
	if f.repaired != "" {
		s.noteRepair(f.repaired)
	}
	switch {
	case !reached:
		s.resign.work.Go(func() { s.awaitLog(func(last uint64) bool { return last >= removal.Index }) })
	case join != nil:
		s.resign.work.Go(func() { s.awaitLog(join.isReached) })
	default:
		s.stand()
	}
	return s, nil
}

// start starts raft. It turns a panic of raft.NewRaft, which happens if an entry of the log can't be
// read and before anything has started, into an error.
func (s *Store) start(c Config, join *joining) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%v", p)
		}
		if err != nil {
			err = cmp.Or(context.Cause(s.Damage()), err)
		}
	}()
	rc := raft.DefaultConfig()
	rc.LocalID = s.id
	rc.HeartbeatTimeout, rc.ElectionTimeout = c.Timing.Heartbeat, c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	rc.CommitTimeout = c.Timing.Heartbeat * 2 / 5
	rc.Logger = raftLogger(c.Logger)
	rc.NotifyCh = s.resign.raftLeads
	rc.SnapshotThreshold = 8192
	rc.TrailingLogs = cmp.Or(c.TrailingLogs, 10240)
	rc.ShutdownOnRemove = false
	rc.MaxAppendEntries = 256
	var trans raft.Transport = s.trans
	if s.Rejoining() || join != nil {
		rc.HeartbeatTimeout, rc.ElectionTimeout = never, never
		f, admit := filtered{s.trans, make(chan raft.RPC)}, s.abstain
		if join != nil {
			admit = func(request any) error { return join.note(request, s.disk) }
		}
		trans = f
		s.resign.work.Go(func() { f.filter(admit) })
	}
	machine, snaps := &fsm{s: s}, &watchedSnapshots{SnapshotStore: s.files.snaps}
	if s.raft, err = raft.NewRaft(rc, machine, s.disk, s.disk, snaps, trans); err != nil {
		return cmp.Or(machine.tooNew, errors.Join(err, s.files.snapshotError()))
	}
	s.disk.running.Store(true)
	if c.Dir != "" {
		<-snaps.listed.C() // by NewRaft
		s.resign.work.Go(func() { s.repair(c.Dir, snaps.listed.C()) })
	}
	s.trans.raft.Store(s.raft)
	s.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, is := o.Data.(raft.LeaderObservation); is {
			s.led.Set()
		}
		return false
	}))
	s.led.Set()
	return nil
}

// stand starts an election immediately if this engine is the only voter.
func (s *Store) stand() {
	alone := false
	for _, m := range s.Members() {
		if m.Voter && m.ID != string(s.id) {
			return
		}
		alone = alone || m.Voter
	}
	if alone && s.raft.State() == raft.Follower {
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
	s.stand()
	return nil
}

// View returns the state that this engine has applied.
func (s *Store) View() state.View { return s.state.View() }

// Leading returns a channel that gets true when this engine becomes leader and false when it no
// longer is. There must be one receiver, and it must keep up.
func (s *Store) Leading() <-chan bool { return s.leading }

// Leader returns the leader's node id and address, or "" if none is known.
func (s *Store) Leader() (id, address string) {
	if s.resign.silent.Load() {
		return s.resign.leader()
	}
	a, n := s.raft.LeaderWithID()
	return string(n), string(a)
}

// NewLeader returns a channel that has a value when the result of Leader may have changed. There
// must be only one receiver.
func (s *Store) NewLeader() <-chan struct{} { return s.led.C() }

// Snapshot writes a snapshot, after which old log entries can be deleted. It blocks while the disk
// takes no writes.
func (s *Store) Snapshot() error {
	err := s.raft.Snapshot().Error()
	if errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return nil
	}
	return err
}

// Backup writes the state to w, in the format of snapshots.
func (s *Store) Backup(w io.Writer) error { return s.View().WriteRaftSnapshot(w) }
