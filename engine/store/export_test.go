package store

import (
	"reflect"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Access for tests that run several stores and break them.

// MaxPending is the number of deltas that a watcher keeps.
const MaxPending = maxPending

// Kill stops s like a crash: without handing leadership over.
func (s *Store) Kill() error {
	s.trans.Close()
	return s.shutDown()
}

// HoldLease keeps a leader's lease from expiring until resume is called, as if its clock stood still. Raft has neither
// a clock to inject nor a way to reload the lease, so this writes to its configuration.
func (s *Store) HoldLease() (resume func()) {
	config := (*atomic.Value)(reflect.ValueOf(s.raft).Elem().FieldByName("conf").Addr().UnsafePointer())
	before := config.Load().(raft.Config)
	held := before
	held.LeaderLeaseTimeout = time.Hour
	config.Store(held)
	return func() { config.Store(before) }
}

// LogRange returns the indexes of the log's first and last entry.
func (s *Store) LogRange() (first, last uint64) {
	first, _ = s.disk.FirstIndex()
	last, _ = s.disk.LastIndex()
	return first, last
}

// Tell and TellAll notify watchers, as raft's goroutine does.
var (
	Tell    = (*watchers).notify
	TellAll = (*watchers).notifyAll
)

// Watchers is a set of watchers.
type Watchers = watchers

// FailWrites makes writes to the log fail with the error that fail returns, unless it is nil.
func FailWrites(c Config, fail func() error) Config {
	c.disk = func(l raft.LogStore, s raft.StableStore) (raft.LogStore, raft.StableStore) {
		return failing{l, fail}, failingStable{s, fail}
	}
	return c
}

type failing struct {
	raft.LogStore
	fail func() error
}

func (f failing) StoreLogs(l []*raft.Log) error {
	if err := f.fail(); err != nil {
		return err
	}
	return f.LogStore.StoreLogs(l)
}

type failingStable struct {
	raft.StableStore
	fail func() error
}

func (f failingStable) SetUint64(k []byte, v uint64) error {
	if err := f.fail(); err != nil {
		return err
	}
	return f.StableStore.SetUint64(k, v)
}

// CanOthersWrite reports whether a majority of the other engines pass a probe of their disks.
func (s *Store) CanOthersWrite() bool { return s.canOthersElect(s.passesDiskProbe) }
