package diskspace

import (
	"math/bits"
	"sync"
)

// Gauge follows the free space of a disk in large steps, for reports in which each change is costly. The zero value is
// ready to use, and safe for concurrent use.
type Gauge struct {
	mu    sync.Mutex
	shown *uint64 // nil: nothing was read yet
}

// minStep keeps a disk with very little room from changing its figure with every file.
const minStep = 16 << 20

// Read returns a figure that differs from the free bytes by at most an eighth, or by 16 MiB. It is the previous figure
// for as long as that holds.
func (g *Gauge) Read(free uint64) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.shown == nil || max(free, *g.shown)-min(free, *g.shown) > max(free/8, minStep) {
		g.shown = new(roundDown(free))
	}
	return *g.shown
}

// roundDown keeps the five leading bits, so that a process that starts again usually has the same figure.
func roundDown(n uint64) uint64 {
	dropped := max(bits.Len64(n)-5, 0)
	return n >> dropped << dropped
}
