package state

import (
	"cmp"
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

// UnreadySince returns when a task that has been ready stopped being so, by its node's clock. It returns the zero time
// if the task is ready or has never been, or if its agent is too old to say.
func UnreadySince(t *api.Task) time.Time {
	// An outage of the runtime takes a task out of rotation without any result of its checks.
	since := cmp.Or(t.Status.GetUnreadySince(), t.Status.GetUnobservedSince())
	if since == nil || t.Status.Ready || t.Status.ReadySince == nil {
		return time.Time{}
	}
	return since.AsTime()
}

// stateSince returns when a task entered its present state.
func stateSince(t *api.Task) time.Time { return t.Status.GetStateSince().AsTime() }

// hasPassed reports whether a deadline is set and the entry's time has reached it.
func (w *writer) hasPassed(deadline *timestamppb.Timestamp) bool {
	return deadline != nil && !deadline.AsTime().After(w.now.AsTime())
}
