package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bbolterrors "go.etcd.io/bbolt/errors"
)

// guard is the only way to an open log's file. Once a call finds damage, all calls fail with it, so that the engine
// acknowledges no further entry or vote.
//
// Damage shows as a panic of bbolt, an entry that can't be decoded, or an entry that has vanished. To tell a vanished
// entry from one that raft has deleted, the guard tracks the range of indexes that must exist.
type guard struct {
	path         string
	file         os.FileInfo
	bolt         *raftboltdb.BoltStore
	logs         raft.LogStore           // bolt, decrypted
	damage       context.Context         // ends with the first damage as its cause
	reportDamage context.CancelCauseFunc // ends damage

	mu        sync.Mutex
	mustExist indexRange
	deletions int // how many have begun
}

// indexRange is a range of indexes. It is empty if last is less than first.
type indexRange struct{ first, last uint64 }

// guarded calls bbolt on another goroutine: after a panic, bbolt may hold locks for good, and the calls that wait for
// them never return.
func guarded[T any](g *guard, do func() (T, error)) (T, error) {
	var result, none T
	if g.damage.Err() != nil {
		return none, context.Cause(g.damage)
	}
	done := make(chan error, 1)
	go func() {
		done <- catchPanic(g.path, func() (err error) {
			result, err = do()
			return err
		})
	}()
	select {
	case err := <-done:
		if errors.Is(err, bbolterrors.ErrInvalid) || errors.Is(err, bbolterrors.ErrChecksum) {
			err = corrupt(g.path, err)
		}
		if IsDamage(err) {
			g.reportDamage(err)
		}
		return result, err
	case <-g.damage.Done():
		return none, context.Cause(g.damage) // not result, which the goroutine may still write
	}
}

func (g *guard) write(do func() error) error {
	_, err := guarded(g, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

// GetLog implements raft.LogStore. The methods below implement it and raft.StableStore.
func (g *guard) GetLog(index uint64, to *raft.Log) error {
	l, err := guarded(g, func() (l raft.Log, err error) {
		expected, deletionsBefore := g.expects(index)
		err = readEntry(g.logs, g.path, index, &l)
		_, deletionsAfter := g.expects(index)
		// Raft also asks for entries that it has deleted, even during this read. Only others that are missing are lost.
		// Checking the range again would not do, as a new leader may already have replaced the deleted entry.
		if errors.Is(err, raft.ErrLogNotFound) && expected && deletionsAfter == deletionsBefore {
			err = corrupt(g.path, fmt.Sprintf("entry %d is gone", index))
		}
		return l, err
	})
	if err == nil {
		*to = l
	}
	return err
}

// expects reports whether an entry must exist, and how many deletions have begun.
func (g *guard) expects(index uint64) (mustExist bool, deletions int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mustExist.first <= index && index <= g.mustExist.last, g.deletions
}

func (g *guard) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *guard) StoreLogs(all []*raft.Log) error {
	if err := g.write(func() error { return g.logs.StoreLogs(all) }); err != nil || len(all) == 0 {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	wasEmpty := g.mustExist.last == 0
	followsGap := all[0].Index != g.mustExist.last+1 // a leader's snapshot has replaced the entries in between
	if wasEmpty || followsGap {
		g.mustExist.first = all[0].Index
	}
	g.mustExist.last = all[len(all)-1].Index
	return nil
}

// DeleteRange shrinks the expected range before it deletes, so that a concurrent GetLog doesn't report damage.
func (g *guard) DeleteRange(first, last uint64) error {
	g.mu.Lock()
	g.deletions++
	if first <= g.mustExist.first { // the start of the log, after a snapshot
		g.mustExist.first = max(g.mustExist.first, last+1)
	} else { // its end, which conflicts with a new leader's log
		g.mustExist.last = min(g.mustExist.last, first-1)
	}
	g.mu.Unlock()
	return g.write(func() error { return g.logs.DeleteRange(first, last) })
}

func (g *guard) FirstIndex() (uint64, error) { return guarded(g, g.logs.FirstIndex) }
func (g *guard) LastIndex() (uint64, error)  { return guarded(g, g.logs.LastIndex) }

func (g *guard) Set(k, v []byte) error { return g.write(func() error { return g.bolt.Set(k, v) }) }

func (g *guard) SetUint64(k []byte, v uint64) error {
	return g.write(func() error { return g.bolt.SetUint64(k, v) })
}

func (g *guard) Get(k []byte) ([]byte, error) {
	return guarded(g, func() ([]byte, error) { return g.bolt.Get(k) })
}

func (g *guard) GetUint64(k []byte) (uint64, error) {
	return guarded(g, func() (uint64, error) { return g.bolt.GetUint64(k) })
}

// Close closes the file. A damaged one may stay open until the process ends.
func (g *guard) Close() error {
	done := make(chan error, 1)
	go func() { done <- g.bolt.Close() }()
	select {
	case err := <-done:
		return err
	case <-g.damage.Done():
	}
	// After a panic, bbolt may wait for its own lock forever.
	select {
	case <-done:
	case <-time.After(time.Second):
	}
	return nil
}

// unlinked returns an error if the open file is no longer the one at its path. The store still works then.
func (g *guard) unlinked() error {
	now, err := os.Stat(g.path)
	isReplaced := err == nil && !os.SameFile(g.file, now)
	if errors.Is(err, os.ErrNotExist) || isReplaced {
		return fmt.Errorf("its raft log %s was deleted or replaced while in use: run `orch cluster backup FILE`, "+
			"then restart orch on its host", g.path)
	}
	return nil
}

// Damage returns a context that ends when the running store finds its log damaged, with a DamageError as its cause.
// From then on the store stores nothing, and the caller must close it.
func (s *Store) Damage() context.Context { return s.disk.damage }

func (f *files) damage() context.Context {
	if f.guard == nil { // the store is in memory only
		return context.Background()
	}
	return f.guard.damage
}
