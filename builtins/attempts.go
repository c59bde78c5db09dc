package builtins

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

// backoffResetAfter is how long a task must have been healthy to be restarted without
// backoff. So a task can end at most that often, however long the backoff is.
const backoffResetAfter = 10 * time.Second

// WhyAttemptsUnreachable returns why max_attempts of a restart policy can never be
// reached, or "" if it can: only restarts within the window count, and the
// backoff may space them farther apart than that.
func WhyAttemptsUnreachable(delay, maxDelay, window time.Duration, attempts int) string {
	if attempts <= 0 || window <= 0 {
		return ""
	}
	var minElapsed time.Duration // the shortest time that the restarts so far can take
	for range attempts {
		minElapsed += min(delay, maxDelay, backoffResetAfter)
		if minElapsed >= window {
			return fmt.Sprintf("max_attempts is never reached: %d restarts take longer than the window of %s",
				attempts, DurationText(durationpb.New(window)))
		}
		if minElapsed == 0 {
			return "" // doubling a delay of zero never fills the window
		}
		delay = min(2*delay, maxDelay)
	}
	return ""
}
