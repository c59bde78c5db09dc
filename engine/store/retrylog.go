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

// retryLog retries failed writes until they succeed, as raft panics if it can't save a vote. Mostly, the
// disk is full. Meanwhile, Propose fails immediately with the write's error.
type retryLog struct {
	raft.LogStore
	raft.StableStore
	dir     string
	log     *slog.Logger
	writing wake.Signal     // a write has begun or ended
	damage  context.Context // see Store.Damage
	running atomic.Bool     // raft's goroutines have started

	mu      sync.Mutex
	err     error         // of the write that is being retried
	trouble chan struct{} // closed while err is set
	closing chan struct{}

	writes    int       // in progress
	progress  time.Time // when the first of them began, or the last one returned
	hung      time.Time // when a write last hung
	isGivenUp bool      // err is about a write that hangs
}

func newRetryLog(f files, dir string, log *slog.Logger) *retryLog {
	return &retryLog{
		LogStore: f.logs, StableStore: f.stable, dir: dir, log: log, damage: f.damage(),
		trouble: make(chan struct{}), closing: make(chan struct{}),
	}
}

// writeAgain is the interval between attempts to write.
const writeAgain = 500 * time.Millisecond

func (p *retryLog) write(what string, do func() error) error {
	err := p.timed(do)
	if err == nil {
		return nil
	}
	if p.damage.Err() != nil {
		return p.halt()
	}
	p.set(fmt.Errorf("cannot write the raft log: %w; nothing is lost, and the engine continues once writes succeed",
		err))
	p.log.Error("cannot write "+what+"; retrying", "error", err)
	defer p.set(nil)
	t := time.NewTicker(writeAgain)
	defer t.Stop()
	for {
		select {
		case <-p.closing:
			return fmt.Errorf("%w: %w", ErrLost, err) // a part of it may be on the disk
		case <-t.C:
			if err = p.timed(do); err == nil {
				p.log.Info("writing the raft log works again")
				return nil
			}
		}
	}
}

// halt blocks one of raft's goroutines until the store closes, as the log is damaged. Before raft runs, it returns.
func (p *retryLog) halt() error {
	damage := context.Cause(p.damage)
	if p.running.Load() {
		p.set(damage)
		<-p.closing
	}
	return fmt.Errorf("%w: %w", ErrLost, damage)
}

// GetLog doesn't return damage to a running raft, which would panic.
func (p *retryLog) GetLog(index uint64, l *raft.Log) error {
	err := p.LogStore.GetLog(index, l)
	if err != nil && p.damage.Err() != nil {
		return p.orEnd(p.halt())
	}
	return err
}

func (p *retryLog) set(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLocked(err)
}

func (p *retryLog) setLocked(err error) {
	p.isGivenUp = false
	if err != nil && p.err == nil {
		close(p.trouble)
	}
	if err == nil && p.err != nil {
		p.trouble = make(chan struct{})
	}
	p.err = err
}

// state returns a channel that is closed when writes fail, and the error while they do.
func (p *retryLog) state() (<-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.trouble, p.err
}

func (p *retryLog) StoreLog(l *raft.Log) error {
	return p.write("the raft log", func() error { return p.LogStore.StoreLog(l) })
}

func (p *retryLog) StoreLogs(l []*raft.Log) error {
	return p.write("the raft log", func() error { return p.LogStore.StoreLogs(l) })
}

func (p *retryLog) Set(k, v []byte) error {
	return p.orEnd(p.write("raft's vote", func() error { return p.StableStore.Set(k, v) }))
}

func (p *retryLog) SetUint64(k []byte, v uint64) error {
	return p.orEnd(p.write("raft's term", func() error { return p.StableStore.SetUint64(k, v) }))
}

// orEnd ends raft's goroutine if the store closes before a vote was saved. Given the error, raft would
// panic; without it, raft might vote twice.
func (p *retryLog) orEnd(err error) error {
	select {
	case <-p.closing:
		if err != nil {
			runtime.Goexit()
		}
	default:
	}
	return err
}
