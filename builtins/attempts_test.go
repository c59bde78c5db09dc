package builtins

import (
	"testing"
	"time"
)

func TestVoidAttempts(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		delay, maxDelay, window time.Duration
		attempts                int
		void                    bool
	}{
		{4 * s, 4 * s, 2 * s, 2, true},
		{4 * s, time.Minute, 4 * s, 1, true},
		{s, time.Minute, 3 * s, 2, true}, // 1 s, then 2 s
		{s, time.Minute, 4 * s, 2, false},
		{time.Minute, time.Minute, 25 * s, 2, false}, // it may end each time after 10 s in health
		{time.Minute, time.Minute, 20 * s, 2, true},
		{4 * s, 4 * s, 2 * s, 0, false}, // no limit
		{4 * s, 4 * s, 0, 2, false},     // no window: all count
		{0, 0, s, 1 << 30, false},
		{s, time.Minute, 10 * time.Minute, 5, false},
	} {
		if why := WhyAttemptsUnreachable(c.delay, c.maxDelay, c.window, c.attempts); (why != "") != c.void {
			t.Errorf("%+v: %q", c, why)
		}
	}
}
