package web

import (
	"context"
	"sync"
	"time"

	"orch/cmd/internal/clients"
	"orch/internal/wake"
)

// A view is rendered about once a second. These types keep what is too expensive to ask for that often.

const (
	// recentTimeout is how long a view waits for a response that it can do without.
	recentTimeout = 5 * time.Second
	// firstWait is how long a page waits for the nodes before it is shown without their response.
	firstWait = time.Second
	// pollTimeout ends a request that the cluster doesn't answer.
	pollTimeout = 30 * time.Second
	// pollRetry is the longest time until a request that has failed is repeated.
	pollRetry = 5 * time.Second
)

// recent is the last result of a call that the view waits for. The zero value has none.
type recent[T any] struct {
	response *T // nil: the call failed, or was never made
	err      error
	at       time.Time
	key      string
}

// refresh repeats the call if its result is older than life, or if the key has changed.
func (r *recent[T]) refresh(ctx context.Context, key string, life time.Duration, call clients.Bound[T]) {
	if key == r.key && time.Since(r.at) < life {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recentTimeout)
	defer cancel()
	r.response, r.err = call(ctx)
	r.at, r.key = time.Now(), key
}

// polled is the newest result of a request that is too slow to wait for. The zero value has none.
type polled[T any] struct {
	mu        sync.Mutex
	value     *T
	err       error
	at        time.Time // of the result
	isRunning bool
}

// get returns the newest result, or two nils if there is none yet, and repeats the request in the background if that
// is older than every. Only the first call waits, for maxWait at most. The request ends with the page.
func (p *polled[T]) get(ctx context.Context, every, maxWait time.Duration, fetch clients.Bound[T]) (*T, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		every = min(every, pollRetry)
	}
	if p.isRunning || time.Since(p.at) < every {
		return p.value, p.err
	}
	p.isRunning = true
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.poll(pageContext(ctx), fetch)
	}()
	if p.at.IsZero() {
		// There is nothing to show yet. The lock is released for the wait, because poll needs it to store its result.
		p.mu.Unlock()
		select {
		case <-done:
		case <-time.After(maxWait):
		}
		p.mu.Lock()
	}
	return p.value, p.err
}

// poll makes the request and stores its result.
func (p *polled[T]) poll(ctx context.Context, fetch clients.Bound[T]) {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	var value *T
	err := guarded(func() (err error) {
		value, err = fetch(ctx)
		return err
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.value, p.err = value, err
	p.at = time.Now()
	p.isRunning = false
}

// followedStreams is how many streams of one kind a page keeps open. Further work is shown without its progress.
const followedStreams = 16

// followed has the newest message of each open stream, by an id. The zero value has none.
type followed[T any] struct {
	mu     sync.Mutex
	newest map[string]*T
}

// get returns the newest message of a stream, or nil, and opens the stream if necessary. It ends with the page.
func (f *followed[T]) get(ctx context.Context, id string, open clients.Stream[T]) *T {
	ctx = pageContext(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	if message, isOpen := f.newest[id]; isOpen || len(f.newest) >= followedStreams || ctx.Err() != nil {
		return message
	}
	if f.newest == nil {
		f.newest = map[string]*T{}
	}
	f.newest[id] = nil // marks the stream as open before its first message
	go func() {
		_ = guarded(func() error { // without the stream, a page lacks only the progress
			stream, err := open(ctx)
			if err != nil {
				return err
			}
			defer stream.Close()
			for stream.Receive() {
				f.mu.Lock()
				f.newest[id] = stream.Msg()
				f.mu.Unlock()
			}
			return stream.Err()
		})
		// A stream ends with its operation, but a page's cached list still shows that as running for a while. The last
		// message stays meanwhile, or each frame would open the stream again.
		wake.Sleep(ctx, pollRetry)
		f.mu.Lock()
		defer f.mu.Unlock()
		delete(f.newest, id)
	}()
	return nil
}
