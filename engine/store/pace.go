package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"orch/internal/wake"
)

// pacer spaces out the requests of an idle leader. Raft sends each follower 13 heartbeats and 3 copies of the commit
// index per second, at random times, and each one wakes up two hosts. The pacer holds them until ticks of the wall
// clock, so that there are fewer and they leave together. Its methods may be called concurrently.
type pacer struct {
	timeout time.Duration // Timing.Heartbeat

	mu       sync.Mutex
	lastWork time.Time     // of the last call of hurry
	released chan struct{} // closed by hurry; nil: no request was held since
	sent     map[lane]time.Time
}

// lane is one of raft's two goroutines for a follower.
type lane struct {
	to         raft.ServerID
	heartbeats bool
}

// idleAfter is the number of timeouts without work after which a leader is idle, and followers have its commit index.
const idleAfter = 4

func newPacer(timeout time.Duration) *pacer {
	return &pacer{timeout: timeout, lastWork: time.Now(), sent: map[lane]time.Time{}}
}

// hurry releases the requests that are held, and lets others pass until the leader is idle again.
func (p *pacer) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastWork = time.Now()
	if p.released != nil {
		close(p.released)
		p.released = nil
	}
}

// await returns when a request may be sent. It never makes the gap between two heartbeats longer than 2/5 of the
// timeout, so those on a slow link aren't held at all.
func (p *pacer) await(to raft.ServerID, req *raft.AppendEntriesRequest) {
	if len(req.Entries) > 0 {
		p.hurry()
		return
	}
	l := lane{to: to, heartbeats: isHeartbeat(req)}
	if pause, released := p.hold(l); pause > 0 {
		select {
		case <-time.After(pause):
		case <-released:
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sent[l] = time.Now()
}

// hold returns how long the next request of a lane waits, and a channel that ends the wait early. With the default
// timeout of 500 ms, an idle leader sends a heartbeat every 200 ms, and its commit index every second.
func (p *pacer) hold(l lane) (pause time.Duration, released <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isBusy := time.Since(p.lastWork) < idleAfter*p.timeout; isBusy {
		return 0, nil
	}
	interval := 2 * p.timeout // for copies of the commit index
	if l.heartbeats {
		interval = p.timeout * 2 / 5
	}
	untilTick := wake.Aligned(interval) // until the wall clock's next multiple of interval
	untilOverdue := interval - time.Since(p.sent[l])
	pause = min(untilTick, untilOverdue)
	if pause <= 0 {
		return 0, nil
	}
	if p.released == nil {
		p.released = make(chan struct{})
	}
	return pause, p.released
}
