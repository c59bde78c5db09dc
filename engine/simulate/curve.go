package simulate

import (
	"math"
	"sort"
	"time"
)

// Curve is a number that changes in steps, which are sorted by their times. It is 0 before the first one. Times count
// from the start of a release, and the number at that start also holds before it.
type Curve []Step

// Step is the value of a Curve from a time on.
type Step struct {
	From  time.Duration
	Value float64
}

// at returns the value at a time, and until when it holds.
func (c Curve) at(t time.Duration) (value float64, until time.Duration) {
	n := sort.Search(len(c), func(i int) bool { return c[i].From > max(t, 0) })
	until = math.MaxInt64 // the last step holds forever
	if n < len(c) {
		until = c[n].From
	}
	if n > 0 {
		value = c[n-1].Value
	}
	return value, until
}

// sum returns the total of a rate per second from one time to another.
func (c Curve) sum(from, to time.Duration) (total float64) {
	for from < to {
		rate, until := c.at(from)
		until = min(until, to)
		total += rate * (until - from).Seconds()
		from = until
	}
	return total
}
