package state

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// ClockTolerance is how far a clock may leap and still be believed.
const ClockTolerance = 24 * time.Hour

// IsMisdated reports whether something that has happened is dated so far after now that a wrong clock must have dated
// it. Nothing may wait for such a time.
func IsMisdated(happened, now time.Time) bool { return happened.Sub(now) > ClockTolerance }

// ReadySince returns since when a task has been ready, by its node's clock. If that is more than a minute in the
// future, it returns the task's creation, by the leader's clock. If both are in the future, it returns a time long ago,
// so that nobody waits for a wrong date.
func ReadySince(t *api.Task, now time.Time) time.Time {
	const skew = time.Minute
	for _, at := range [...]time.Time{t.Status.GetReadySince().AsTime(), t.CreatedAt.AsTime()} {
		if at.Sub(now) <= skew {
			return at
		}
	}
	return time.Unix(0, 0)
}

// UnreadySince returns when a task stopped being ready, by its node's clock. It returns nil if the task is ready or has
// never been, if its agent is too old to say, or if that clock is wrong.
func UnreadySince(t *api.Task, now time.Time) *timestamppb.Timestamp {
	since := t.Status.GetUnreadySince()
	if IsMisdated(since.AsTime(), now) {
		return nil
	}
	return since
}

// stateSince returns when a task entered its present state.
func stateSince(t *api.Task) time.Time { return t.Status.GetStateSince().AsTime() }

// hasPassed reports whether a deadline is set and the entry's time has reached it.
func (w *writer) hasPassed(deadline *timestamppb.Timestamp) bool {
	return deadline != nil && !deadline.AsTime().After(w.now.AsTime())
}
