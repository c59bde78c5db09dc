package relay

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

const (
	// nodeDialTimeout is how long a node may take to answer a dial. It is much longer than a request waits: a slow node
	// answers eventually, and dialling it again and again would only make it slower.
	nodeDialTimeout = 10 * time.Second
	// firstPause and maxPause bound the pause between dials after which no request was answered.
	firstPause = 50 * time.Millisecond
	maxPause   = time.Second
	// maxOpening is how many streams to one node may wait to be opened; others fail at once.
	maxOpening = 1024
)

// link is the connection to one node, shared by all its streams. Requests that wait for it share one dial, which
// continues when they give up. It is safe for concurrent use.
type link struct {
	dial     func() (*http.ClientConn, error)
	dialling sync.WaitGroup

	mu       sync.Mutex
	conn     *http.ClientConn // nil: not connected
	why      error            // why conn is nil, after a dial
	dialled  chan struct{}    // closed when the dial in progress ends; nil if none is
	dials    int              // in a row since the last answer to a request
	notUntil time.Time        // earliest start of the next dial
	opening  int              // streams being opened
}

// enter counts a stream as being opened until leave is called. It fails if there are too many.
func (l *link) enter() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.opening >= maxOpening {
		return fmt.Errorf("%d connections are already waiting for its node", maxOpening)
	}
	l.opening++
	return nil
}

func (l *link) leave() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.opening--
}

// take returns the connection, and reports whether it existed before. During the pause after a failed dial it fails at
// once with the same error.
func (l *link) take(ctx context.Context) (conn *http.ClientConn, reused bool, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		why := l.conn.Err()
		if why == nil {
			return l.conn, true, nil
		}
		l.conn, l.why = nil, why
	}
	if l.dialled == nil {
		if time.Now().Before(l.notUntil) {
			return nil, false, l.why
		}
		l.dialled = make(chan struct{})
		l.dialling.Go(func() { l.connect() })
	}
	l.waitForDial(ctx)
	if ctx.Err() != nil {
		return nil, false, fmt.Errorf("its node has not answered yet: %w", ctx.Err())
	}
	if l.conn == nil {
		return nil, false, l.why
	}
	return l.conn, false, nil
}

// waitForDial waits until the dial in progress or ctx ends. l.mu is held, and released meanwhile.
func (l *link) waitForDial(ctx context.Context) {
	dialled := l.dialled
	l.mu.Unlock()
	defer l.mu.Lock()
	select {
	case <-dialled:
	case <-ctx.Done():
	}
}

func (l *link) connect() {
	conn, err := l.dial()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.why = conn, err
	// A node that accepts connections and closes them counts as failing, until it answers a request.
	l.notUntil = time.Now().Add(pause(l.dials))
	l.dials++
	close(l.dialled)
	l.dialled = nil
}

// pause returns the pause after a number of dials. It grows exponentially and is randomized, since all nodes notice a
// failed node at the same time.
func pause(dials int) time.Duration {
	const maxDoublings = 10 // enough for maxPause, and too few to overflow
	longest := min(firstPause<<min(dials, maxDoublings), maxPause)
	return longest/2 + rand.N(longest/2)
}

// answered resets the pause, as the node has answered a request.
func (l *link) answered() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dials, l.notUntil = 0, time.Time{}
}

// failed makes the next stream use another connection if this one accepts no more. Its open streams continue.
func (l *link) failed(conn *http.ClientConn, why error) {
	// maxStreams is so high that a lack of room means the connection is closed or shutting down, as when the other
	// node's proxy process retires.
	if conn.Available() == 0 {
		l.drop(conn, why)
	}
}

// drop makes the next stream use another connection. The open streams of this one continue.
func (l *link) drop(conn *http.ClientConn, why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == conn {
		l.conn, l.why = nil, why
	}
}

// close closes the connection after the last use of the link. Its dial must have been cancelled.
func (l *link) close() {
	l.dialling.Wait()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn != nil {
		l.conn.Close()
	}
}
