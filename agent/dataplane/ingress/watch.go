package ingress

import (
	"sync"
	"time"
)

// watchInterval is how often to check whether a client that waits for its response is still connected.
const watchInterval = 2 * time.Second

// watch closes the connection to a task when the client has left, or when the task exceeds its
// limits. So reads need no deadlines, which connections through a relay don't support. The timer stays set after a
// request, because setting it for each one would cost more than its firing in vain.
type watch struct {
	client socket
	limits *Limits

	mu       sync.Mutex
	timer    *time.Timer
	firesAt  time.Time // of the timer; zero: it isn't set
	checkAt  time.Time // when the request is due for its next check
	upstream *upstream // nil: no request is in flight
	until    time.Time // deadline for what the task should send next; zero: none
	responds bool      // the response's head has arrived
	why      error     // why the connection was closed
}

// begin watches a request that is being sent to a task. The task's time only starts with
// expect.
func (w *watch) begin(u *upstream) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upstream = u
	w.until = time.Time{}
	w.responds = false
	w.why = nil
	w.checkAt = time.Now().Add(w.interval())
	firesInTime := !w.firesAt.IsZero() && !w.firesAt.After(w.checkAt)
	if !firesInTime {
		w.arm()
	}
}

// arm sets the timer to checkAt; w.mu is held.
func (w *watch) arm() {
	w.firesAt = w.checkAt
	if w.timer == nil {
		w.timer = time.AfterFunc(time.Until(w.checkAt), w.check)
	} else {
		w.timer.Reset(time.Until(w.checkAt))
	}
}

// expect sets how long the task has to take the next part of the request, or to send the next
// part of the response's head; 0: no limit.
func (w *watch) expect(within time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.until = time.Time{}
	if !w.responds && within > 0 {
		w.until = time.Now().Add(within)
	}
}

// markResponding records that the head has arrived; the body has no limit.
func (w *watch) markResponding() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.responds, w.until = true, time.Time{}
}

func (w *watch) responding() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.responds
}

// end stops watching, and returns why the connection was closed, or nil if it wasn't.
func (w *watch) end() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.upstream = nil
	return w.why
}

// abort closes the connection for a reason.
func (w *watch) abort(why error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stop(why)
}

// stop is abort while w.mu is held. The first reason counts.
func (w *watch) stop(why error) {
	if w.upstream != nil && w.why == nil {
		w.why = why
		w.upstream.Close()
	}
}

// interval returns the time between checks. They also enforce the limits, so it is no longer than any of those.
func (w *watch) interval() time.Duration {
	return min(watchInterval, w.limits.Silence, w.limits.Head)
}

// check runs when the timer fires.
func (w *watch) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.firesAt = time.Time{}
	if w.upstream == nil {
		return // the next request sets the timer again
	}
	now := time.Now()
	switch {
	case now.Before(w.checkAt): // the timer was set for an earlier request
		w.arm()
	case hasHungUp(w.client):
		w.stop(errGone)
	case !w.until.IsZero() && now.After(w.until):
		w.stop(overdue(w.upstream.task))
	default:
		w.checkAt = now.Add(w.interval())
		w.arm()
	}
}
