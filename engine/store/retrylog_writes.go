package store

import (
	"errors"
	"fmt"
	"time"
)

// writeTracker follows the writes that wait for the disk. retryLog.mu guards it.
type writeTracker struct {
	pending      int
	lastProgress time.Time // when a write last returned, or began on an idle disk
	lastHang     time.Time
}

func (t *writeTracker) begin() {
	t.noteHang()
	if t.pending == 0 { // a write that queues behind another one is no progress
		t.lastProgress = time.Now()
	}
	t.pending++
}

func (t *writeTracker) end() {
	t.noteHang()
	t.lastProgress = time.Now()
	t.pending--
}

func (t *writeTracker) noteHang() {
	if t.isHanging() {
		t.lastHang = time.Now()
	}
}

// isHanging reports whether writes have been waiting for hangAfter without one of them returning.
func (t *writeTracker) isHanging() bool {
	return t.pending > 0 && time.Since(t.lastProgress) >= hangAfter
}

// trackWrite runs a write, and tracks how long it waits for the disk.
func (r *retryLog) trackWrite(write func() error) error {
	r.beginWrite()
	defer r.endWrite()
	return write()
}

func (r *retryLog) beginWrite() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes.begin()
	r.writing.Set() // wakes awaitWriteCheck
}

func (r *retryLog) endWrite() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes.end()
	if errors.Is(r.err, errDiskHangs) { // it responds again
		r.setErrorLocked(nil)
	}
	r.writing.Set()
}

func (r *retryLog) isWriting() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writes.pending > 0
}

// Hang returns an error while a write to the log has been waiting for several seconds. That write may still succeed.
func (s *Store) Hang() error { return s.disk.hangError() }

func (r *retryLog) hangError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.writes.isHanging() {
		return nil
	}
	waited := time.Since(r.writes.lastProgress).Round(time.Second)
	return fmt.Errorf("its disk hangs: a write to the raft log in %s has been waiting for %s", r.dir, waited)
}

var errDiskHangs = errors.New("its disk hangs")

// failHangingWrite makes a write that hangs count as failed until a write returns.
func (r *retryLog) failHangingWrite() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.writes.isHanging() {
		return // it has returned during the probes
	}
	if r.err != nil {
		return // writes count as failed already
	}
	r.setErrorLocked(fmt.Errorf("cannot write the raft log in %s: %w", r.dir, errDiskHangs))
}
