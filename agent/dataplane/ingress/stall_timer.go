package ingress

import (
	"sync"
	"time"
)

// stallTimer limits the time until something happens.
type stallTimer struct {
	onTimeout func() // called once the time is over, but not after end

	mu      sync.Mutex
	timer   *time.Timer
	waiting bool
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

// close ends the pause for good.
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
