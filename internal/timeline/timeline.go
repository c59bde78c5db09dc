// Package timeline merges streams that are each sorted by time into one that is.
package timeline

import (
	"context"
	"slices"
	"sync"
	"time"

	"orch/internal/wake"
)

// ahead is how many items a stream may be ahead of the others.
const ahead = 256

// Merge merges streams of items. Any number of goroutines may write to its streams, and one may call Next. Its fields
// must not change after the first call of a method.
type Merge[T any] struct {
	At func(T) time.Time
	// Patience is how long an item waits for older ones of open streams that have none yet; 0: until they have one, or
	// are closed. Streams that follow what happens may be silent for long, and need a limit.
	Patience time.Duration

	mu      sync.Mutex
	streams []*Stream[T]
	news    wake.Signal // for Next
}

// Stream is one of the streams of a Merge. One goroutine writes to it.
type Stream[T any] struct {
	of      *Merge[T]
	items   []queued[T] // oldest first
	closed  bool
	awaited time.Time   // until then, Patience doesn't apply to its silence
	taken   wake.Signal // for Put
}

type queued[T any] struct {
	item  T
	since time.Time // when it was put
}

// Stream adds a stream.
func (m *Merge[T]) Stream() *Stream[T] { return m.AwaitedStream(0) }

// AwaitedStream adds a stream of old items. For the given time, the others wait for it regardless of Patience.
func (m *Merge[T]) AwaitedStream(d time.Duration) *Stream[T] {
	s := &Stream[T]{of: m, awaited: time.Now().Add(d)}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.streams = append(m.streams, s)
	return s
}

// Put adds an item, which isn't older than the one before it. It waits while the stream is far ahead of others, and
// returns an error if ctx ends meanwhile.
func (s *Stream[T]) Put(ctx context.Context, item T) error {
	for {
		s.of.mu.Lock()
		room := len(s.items) < ahead
		if room {
			s.items = append(s.items, queued[T]{item, time.Now()})
		}
		s.of.mu.Unlock()
		s.of.news.Set()
		if room {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-s.taken.C():
		}
	}
}

// Close ends the stream: others no longer wait for it.
func (s *Stream[T]) Close() {
	s.of.mu.Lock()
	s.closed = true
	s.of.mu.Unlock()
	s.of.news.Set()
}

// Next returns the oldest items, at most 256, and blocks until it has one. It returns an error only if ctx ends.
func (m *Merge[T]) Next(ctx context.Context) ([]T, error) {
	for {
		m.mu.Lock()
		all, wait := m.takeBatch()
		m.mu.Unlock()
		if len(all) > 0 {
			return all, nil
		}
		var late <-chan time.Time
		if wait > 0 {
			late = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-m.news.C():
		case <-late:
		}
	}
}

// takeBatch repeats take. wait is as for take, if there are no items. The caller holds m.mu.
func (m *Merge[T]) takeBatch() (all []T, wait time.Duration) {
	for len(all) < ahead {
		item, found, wait := m.take()
		if !found {
			return all, wait
		}
		all = append(all, item)
	}
	return all, 0
}

// take removes the oldest item if none can come before it, or if it has waited for long enough. Otherwise, it returns
// how much longer that will take, or 0 if it depends on the streams alone. The caller holds m.mu.
func (m *Merge[T]) take() (item T, found bool, wait time.Duration) {
	var oldest *Stream[T]
	var awaited time.Time
	silent := false // An open stream has no item, so it may yet bring an older one.
	full := false   // A stream's writer is blocked.
	m.streams = slices.DeleteFunc(m.streams, func(s *Stream[T]) bool { return s.closed && len(s.items) == 0 })
	for _, s := range m.streams {
		switch {
		case len(s.items) == 0:
			silent = true
			if s.awaited.After(awaited) {
				awaited = s.awaited
			}
		case oldest == nil || m.At(s.items[0].item).Before(m.At(oldest.items[0].item)):
			oldest = s
		}
		full = full || len(s.items) == ahead
	}
	if oldest == nil {
		return item, false, 0
	}
	first := oldest.items[0]
	if silent {
		if m.Patience == 0 {
			return item, false, 0
		}
		if left := time.Until(awaited); left > 0 {
			return item, false, left
		}
		// Waiting with a full stream would limit its writer to one buffer of items for each period of Patience.
		if left := m.Patience - time.Since(first.since); left > 0 && !full {
			return item, false, left
		}
	}
	oldest.items[0] = queued[T]{} // for the garbage collector
	oldest.items = oldest.items[1:]
	oldest.taken.Set()
	return first.item, true, 0
}
