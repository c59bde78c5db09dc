// Package retention has the rules by which a node gives up the records that it keeps for operators: the logs of ended
// tasks, and the history of its usage.
package retention

import (
	"time"

	"orch/internal/diskspace"
)

// maxReserve is the most space that such records leave free. On a small disk, they leave a tenth.
const maxReserve = 10 << 30

// Reserve returns how many bytes of a disk have to stay free.
func Reserve(d diskspace.Space) uint64 { return min(d.Size/10, maxReserve) }

// SteadyFor is how long the wall clock must run without a jump before anything expires by it. Otherwise, a host that
// boots with a date in the future would delete all records before NTP corrects it.
const SteadyFor = time.Hour

// Clock remembers when the wall clock last jumped. The zero value is ready.
type Clock struct{ wall, monotonic time.Time }

// Observe takes the present readings of both clocks, and reports whether the wall clock can be believed.
func (c *Clock) Observe(wall, monotonic time.Time) bool {
	drift := wall.Sub(c.wall) - monotonic.Sub(c.monotonic)
	if c.wall.IsZero() || drift.Abs() > time.Minute {
		// Round strips the monotonic reading, which Sub would use instead of the wall clock.
		*c = Clock{wall.Round(0), monotonic}
	}
	return monotonic.Sub(c.monotonic) >= SteadyFor
}
