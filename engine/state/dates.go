package state

import (
	"time"

	"orch/engine/api"
)

// ClockTolerance is how far a clock may leap and still be believed.
const ClockTolerance = 24 * time.Hour

// IsMisdated reports whether something that has happened is dated so far after now that a wrong clock must have dated
// it. Nothing may wait for such a time.
func IsMisdated(happened, now time.Time) bool { return happened.Sub(now) > ClockTolerance }

// ReadySince returns since when a task has been ready. Its node dates that. If that clock was ahead, the task's
// creation stands in, which the leader has dated; if that is in the future as well, the task counts as long ready.
func ReadySince(t *api.Task, now time.Time) time.Time {
	const skew = time.Minute
	for _, at := range [...]time.Time{t.Status.GetReadySince().AsTime(), t.CreatedAt.AsTime()} {
		if at.Sub(now) <= skew {
			return at
		}
	}
	return time.Unix(0, 0)
}
