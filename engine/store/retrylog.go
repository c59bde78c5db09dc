package store

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/wake"
)

// retryLog retries failed writes until they succeed, as raft panics if it can't save a vote. Mostly, the disk is full.
// Meanwhile, Propose fails immediately with the write's error.
//
// It is the outermost layer of the log, which raft calls. Damage can't be cured by retrying, so it blocks a running
// raft until the store closes (blockOnDamage). Only then does a write end with a failure. StoreLogs returns the error,
// which raft handles. Raft may panic on an error of GetLog, Set or SetUint64, so these end its goroutine instead
// (exitIfClosing). Other methods, such as DeleteRange, pass through without retries.
type retryLog struct {
	raft.LogStore
	raft.StableStore
	dir     string
	log     *slog.Logger
	writing wake.Signal     // a write has begun or ended
	damage  context.Context // see Store.Damage
	running atomic.Bool     // raft's goroutines have started
	closing chan struct{}   // closed when the store begins to close

	mu         sync.Mutex
	err        error         // of the write that is being retried
	writesFail chan struct{} // closed while err is set
	writes     writeTracker
}

func newRetryLog(f files, dir string, log *slog.Logger) *retryLog {
	return &retryLog{
		LogStore: f.logs, StableStore: f.stable, dir: dir, log: log, damage: f.damage(),
		writesFail: make(chan struct{}), closing: make(chan struct{}),
	}
}

// retryWriteEvery is the interval between attempts to write.
const retryWriteEvery = 500 * time.Millisecond

// write calls do until it succeeds, the log turns out to be damaged, or the store closes.
func (r *retryLog) write(what string, do func() error) error {
	err := r.trackWrite(do)
	if err == nil {
		return nil
	}
	if r.damage.Err() != nil {
		return r.blockOnDamage()
	}
	r.setError(fmt.Errorf(
		"cannot write the raft log: %w; nothing is lost, and the engine continues once writes succeed", err))
	r.log.Error("cannot write "+what+"; retrying", "error", err)
	defer r.setError(nil) // by then, the write has succeeded or the store is closing
	t := time.NewTicker(retryWriteEvery)
	defer t.Stop()
	for {
		select {
		case <-r.closing:
			return fmt.Errorf("%w: %w", ErrLost, err) // a part of it may be on the disk
		case <-t.C:
			if err = r.trackWrite(do); err == nil {
				r.log.Info("writing the raft log works again")
				return nil
			}
			if r.damage.Err() != nil {
				return r.blockOnDamage()
			}
		}
	}
}

// blockOnDamage is called once the log is damaged. It blocks the calling goroutine of raft until the store closes.
// While raft is still starting, it returns the error at once, so that Open fails.
func (r *retryLog) blockOnDamage() error {
	damage := context.Cause(r.damage)
	if r.running.Load() {
		r.setError(damage)
		<-r.closing
	}
	return fmt.Errorf("%w: %w", ErrLost, damage)
}

// GetLog doesn't return damage to a running raft, which would panic.
func (r *retryLog) GetLog(index uint64, l *raft.Log) error {
	err := r.LogStore.GetLog(index, l)
	if err != nil && r.damage.Err() != nil {
		return r.exitIfClosing(r.blockOnDamage())
	}
	return err
}

// setError records why writes fail, or with nil that they work again.
func (r *retryLog) setError(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.setErrorLocked(err)
}

func (r *retryLog) setErrorLocked(err error) {
	if err != nil && r.err == nil {
		close(r.writesFail)
	}
	if err == nil && r.err != nil {
		r.writesFail = make(chan struct{})
	}
	r.err = err
}

// CannotWrite reports whether writes to the log fail, and are being retried.
func (s *Store) CannotWrite() bool {
	_, err := s.disk.writeFailure()
	return err != nil
}

// writeFailure returns a channel that is closed when writes fail, and the error while they do.
func (r *retryLog) writeFailure() (<-chan struct{}, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writesFail, r.err
}

func (r *retryLog) StoreLog(l *raft.Log) error {
	return r.write("the raft log", func() error { return r.LogStore.StoreLog(l) })
}

func (r *retryLog) StoreLogs(l []*raft.Log) error {
	return r.write("the raft log", func() error { return r.LogStore.StoreLogs(l) })
}

func (r *retryLog) Set(k, v []byte) error {
	return r.exitIfClosing(r.write("raft's vote", func() error { return r.StableStore.Set(k, v) }))
}

func (r *retryLog) SetUint64(k []byte, v uint64) error {
	return r.exitIfClosing(r.write("raft's term", func() error { return r.StableStore.SetUint64(k, v) }))
}

// exitIfClosing returns err, unless the store is closing: then an error ends raft's calling goroutine. That is the only
// safe answer for a vote that wasn't saved. Given the error, raft would panic; without it, raft might vote twice.
func (r *retryLog) exitIfClosing(err error) error {
	if err == nil {
		return nil
	}
	select {
	case <-r.closing:
		runtime.Goexit()
	default:
	}
	return err
}
