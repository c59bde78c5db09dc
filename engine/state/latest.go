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

// hadTurnAfter reports whether a prepared successor (#2 above) had its turn after a task that was created later (#3).
func hadTurnAfter(set uint32, successor, newer *api.Task) bool {
	if Live(newer) {
		return false // the newer task's turn isn't over
	}
	// After the move, a start-first update creates #4, which fails while #2 runs on. #4 has to be the latest task, or
	// its failure wouldn't count, and it would restart without a pause.
	if set >= ordersSuccessors && cameAfterStartOf(successor, newer) {
		return false
	}
	return Live(successor) || stateSince(successor).After(stateSince(newer)) // it still runs, or has ended later
}

// cameAfterStartOf reports whether a task was both created and ended after a prepared successor had started.
func cameAfterStartOf(successor, ended *api.Task) bool {
	if successor.Status.GetStartedAt() == nil {
		return false
	}
	start := successor.Status.StartedAt.AsTime()
	isAfterStart := func(at time.Time) bool {
		if at.Equal(start) {
			// The version breaks the tie: a restart during the move (#3) has the same one, and an update (#4) another.
			return ended.Version != successor.Version
		}
		return at.After(start)
	}
	// The leader dates the creation, and a node the start. Their clocks may differ, so the end has to agree.
	return isAfterStart(ended.CreatedAt.AsTime()) && isAfterStart(stateSince(ended))
}
