package store

import (
	"context"
	"errors"
	"time"
)

// closeTimeout is how long Close waits for raft to answer open calls. Raft answers them as soon
// as it has lost an unconfirmed leadership.
const closeTimeout = 2 * time.Second

// Close hands leadership over, if another engine can take it, and stops the store.
func (s *Store) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if s.Damage().Err() != nil { // raft may no longer answer
		return s.shutDown()
	}
	if err := s.Transfer(ctx); err != nil && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrNobody) {
		s.log.Warn("cannot hand leadership over", "error", err)
	}
	return s.shutDown()
}

// shutDown stops the store without a handover. The order matters: it refuses new calls, frees the writes that are being
// retried, lets raft answer the open calls, stops raft and the store's goroutines, and only then closes their files.
func (s *Store) shutDown() error {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()
	close(s.disk.closing) // ends the retries of writes
	s.drain()
	ended := s.raft.Shutdown()
	s.trans.Close() // raft waits for its open requests to others
	err := ended.Error()
	close(s.stopped)
	s.background.Wait()
	return errors.Join(err, s.files.close())
}

// drain waits for open calls: after its shutdown, raft would never answer them.
func (s *Store) drain() {
	done := make(chan struct{})
	go func() {
		s.calls.Wait()
		close(done)
	}()
	t := time.NewTimer(closeTimeout)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
	}
}

// sleep pauses a background goroutine. It returns false if the store is closed meanwhile.
func (s *Store) sleep(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-s.stopped:
		return false
	}
}

// await makes a background goroutine wait for a signal. It returns false if the store is closed meanwhile.
func (s *Store) await(signal <-chan struct{}) bool {
	select {
	case <-signal:
		return true
	case <-s.stopped:
		return false
	}
}
