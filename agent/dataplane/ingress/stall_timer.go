package ingress

import (
	"sync"
	"time"
)

// stallTimer limits the time between each begin and the next end. It is safe for concurrent use.
type stallTimer struct {
	onTimeout func() // called once the time is over, but not after end

	mu      sync.Mutex
	timer   *time.Timer
	waiting bool // between begin and end; the timer may fire just as it is stopped
	closed  bool // begin has no effect any more
}

func (p *stallTimer) begin(within time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return
	}
	p.waiting = true
	if p.timer == nil {
		p.timer = time.AfterFunc(within, p.fire)
	} else {
		p.timer.Reset(within)
	}
}

func (p *stallTimer) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = false
	if p.timer != nil {
		p.timer.Stop()
	}
}

// close stops the timer for good. An upload may go on, and call begin, after the response has started.
func (p *stallTimer) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.end()
}

func (p *stallTimer) fire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting {
		p.onTimeout()
	}
}
