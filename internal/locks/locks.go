// Package locks has mutexes by key, such as the id of a task, which exist only while they are held.
package locks

import (
	"context"
	"sync"
)

// Set is a set of mutexes by key. The zero value is ready for use.
type Set struct {
	mu   sync.Mutex
	held map[string]chan struct{} // closed by unlock
}

// Lock locks the key, or returns the error of ctx if that ends first.
func (s *Set) Lock(ctx context.Context, key string) (unlock func(), err error) {
	for {
		s.mu.Lock()
		released, busy := s.held[key]
		if !busy {
			if s.held == nil {
				s.held = map[string]chan struct{}{}
			}
			mine := make(chan struct{})
			s.held[key] = mine
			s.mu.Unlock()
			return func() {
				s.mu.Lock()
				delete(s.held, key)
				s.mu.Unlock()
				close(mine)
			}, nil
		}
		s.mu.Unlock()
		select {
		case <-released:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
