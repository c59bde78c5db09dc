package e2e

import "time"

// Awaited is how long tests wait for what must happen. Only those that fail take so long, or a very busy machine.
const Awaited = 3 * time.Minute

// Becomes calls is until it returns true, or until time is over.
func Becomes(within time.Duration, is func() bool) bool {
	start := time.Now()
	for end := start.Add(within); ; {
		began := time.Now()
		if is() {
			return true
		}
		if began.After(end) {
			return false
		}
		<-time.After(pauseAfter(time.Since(began), time.Since(start)))
	}
}

// pauseAfter returns the pause after a call, given how long it and the whole wait have taken. Most calls run a command
// while other tests need the processor, so a long wait spends a smaller share of its time on them. A call that
// costs nothing is repeated quickly throughout, because some tests have to act at a precise moment.
func pauseAfter(call, waited time.Duration) time.Duration {
	backoff := min(10*call, waited/5, 2*time.Second)
	return max(20*time.Millisecond, 3*call, backoff)
}
