package store

import (
	"cmp"
	"errors"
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

func (c Config) logger() *slog.Logger { return cmp.Or(c.Logger, slog.New(slog.DiscardHandler)) }

// Timing of elections. A leader that can't reach a quorum for Lease steps down. A follower without a
// heartbeat for Heartbeat starts an election, and repeats it after Election; both times are randomly
// extended to up to twice as long.
type Timing struct{ Heartbeat, Election, Lease time.Duration }

var defaultTiming = Timing{500 * time.Millisecond, 500 * time.Millisecond, 500 * time.Millisecond}

// Store is one engine's replica of the state.
type Store struct {
	raft     *raft.Raft
	state    *state.State
	log      *slog.Logger
	id       raft.ServerID
	timing   Timing
	proposed func(time.Duration) // see Config.Proposed

	raftLeads     chan bool   // raft sends whether it leads, without knowing of a resignation
	leading       chan bool   // see Leading
	leaderChanged wake.Signal // see NewLeader

	lastCommandAtOpen        uint64   // index of the last command that was in the log when it was opened
	lastCommandBeforeRemoval uint64   // Removal.StateIndex if this log replaces a damaged one, or else 0
	join                     *joining // nil unless the engine was joining when it was opened

	trans        *transport
	files        files
	disk         *retryLog     // the log in files, as raft uses it
	growth       growth        // of the log, which triggers snapshots
	commits      commitWatch   // see Stalled
	verifiedTerm atomic.Uint64 // term in which all entries of earlier terms are applied here

	handingOver atomic.Bool // a handover is in progress, so call refuses new calls
	rejoining   atomic.Bool // see Rejoining
	replayed    atomic.Bool // see Replayed
	repaired    atomic.Pointer[repairNote]

	background sync.WaitGroup // the store's own goroutines
	stopped    chan struct{}  // closed once raft has shut down, to end them

	mu      sync.Mutex
	closing bool           // no more calls to raft
	calls   sync.WaitGroup // open calls to raft
	watchers
}

// View returns the state that this engine has applied.
func (s *Store) View() state.View { return s.state.View() }

// Leading returns a channel that gets true when this engine becomes leader and false when it no
// longer is. There must be one receiver, and it must keep up.
func (s *Store) Leading() <-chan bool { return s.leading }

// Leader returns the leader's node id and address, or "" if none is known.
func (s *Store) Leader() (id, address string) {
	if s.trans.hasResigned.Load() { // raft still believes that it leads
		successor, _ := s.trans.lastLeader.get()
		return successor.ID, successor.Address
	}
	a, n := s.raft.LeaderWithID()
	return string(n), string(a)
}

// NewLeader returns a channel that has a value when the result of Leader may have changed. There
// must be only one receiver.
func (s *Store) NewLeader() <-chan struct{} { return s.leaderChanged.C() }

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
