package state

import (
	"time"

	"orch/engine/api"
)

// A slot's tasks usually run in the order of their creation. The exception is a successor that an operation on volumes
// has prepared: it is held until the commit, and meanwhile the slot may restart with newer tasks. So it may start after
// those have ended, or never.
//
// For example, db.1#1 runs on node a, and a move prepares db.1#2 on node b. During the copy, #1 crashes and is
// restarted as #3. The move then stops #3 and starts #2. So #3 is the latest task until the commit, and #2 afterward.

// Latest returns the task of a slot that had its turn last, or nil. tasks are the slot's, oldest first.
func Latest(tasks []*api.Task) *api.Task { return latestIn(CommandSet, tasks) }

// ordersSuccessors is the command set since which a task that was created and ended while a prepared successor ran is
// the later of the two.
const ordersSuccessors = 12

// latestIn is Latest by the rules of a command set. Code that Apply calls must use it instead of Latest, or an old
// entry could get another result when it is replayed.
func latestIn(set uint32, tasks []*api.Task) (latest *api.Task) {
	for _, t := range tasks {
		if IsStandby(t) {
			continue // a prepared successor that is still held hasn't had its turn
		}
		if isPreparedSuccessor(latest) && hadTurnAfter(set, latest, t) {
			continue
		}
		latest = t
	}
	return latest
}

// hadTurnAfter reports whether a prepared successor had its turn after a task that was created later.
func hadTurnAfter(set uint32, successor, newer *api.Task) bool {
	if Live(newer) {
		return false // the newer task's turn isn't over
	}
	if set >= ordersSuccessors && wasCreatedAfterStart(newer, successor) {
		return false // such as the failed task of a start-first update, next to which the successor runs on
	}
	return Live(successor) || stateSince(successor).After(stateSince(newer)) // it still runs, or has ended later
}

// wasCreatedAfterStart reports whether t was created and ended after another task had started. If the times are equal,
// t only counts as later if it has another version.
func wasCreatedAfterStart(t, other *api.Task) bool {
	if other.Status.GetStartedAt() == nil {
		return false
	}
	start := other.Status.StartedAt.AsTime()
	isLater := func(at time.Time) bool {
		if at.Equal(start) {
			// An update may begin at the very moment at which the successor starts. Its failures have to count, or it
			// would restart without a pause.
			return t.Version != other.Version
		}
		return at.After(start)
	}
	// The leader dates the creation, and a node the start, so the first test alone may compare clocks that differ.
	return isLater(t.CreatedAt.AsTime()) && isLater(stateSince(t))
}
