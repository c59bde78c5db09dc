package session

import (
	"context"
	"math/rand/v2"
	"time"
)

// beat calls send at intervals of about every until ctx ends or send fails. It has its own goroutine and doesn't depend
// on the agent, so heartbeats continue whatever hangs on the host, and its tasks are not replaced. layout_test.go
// restricts what this file may import.
func beat(ctx context.Context, every time.Duration, send func() error) {
	next := time.NewTimer(every)
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-next.C:
		}
		if send() != nil {
			return // the session's other goroutines learn why
		}
		next.Reset(untilBeat(time.Now(), every))
	}
}

// untilBeat returns the pause before the next heartbeat, within 20 % of every. Jitter spreads thousands of agents over
// the interval. Rounding lets those with synchronized clocks send in small groups, each of which wakes the leader once.
// An idle leader's own heartbeats leave at the same times.
func untilBeat(now time.Time, every time.Duration) time.Duration {
	const maxGroupInterval = 200 * time.Millisecond
	jitter := rand.N(every/5) - every/10 // up to 10 % either way, and the rounding adds as much
	groupInterval := min(every/5, maxGroupInterval)
	return now.Add(every + jitter).Round(groupInterval).Sub(now)
}
