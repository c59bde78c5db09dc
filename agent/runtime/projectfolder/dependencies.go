package projectfolder

import (
	"slices"

	"orch/engine/api"
)

// The rule judges each file by itself. These functions hold back the rest of a change of which it holds back a part.

// heldDependency returns a file whose addition or deletion is held back, and that the change to a path refers to.
// Redis and LevelDB list their files in a text file, and nginx.conf may include a new one. Such an edit alone would
// keep its program from starting.
func (c *comparison) heldDependency(name string, held []string) (string, bool) {
	for _, other := range held {
		isMentioned := c.actual[name].mentions(other)
		willBeMentioned := c.wanted[name].mentions(other)
		// The edit starts to use a file that won't arrive, as with a new include in nginx.conf.
		if willBeMentioned && !isMentioned && c.actual[other].Digest == missing {
			return other, true
		}
		// The edit drops a data file from a list such as Redis's manifest, while that file's deletion is held back. The
		// program would no longer load the data.
		isDataThatStays := c.wanted[other].Digest == missing && c.actual[other].isBinary() && c.isInData(other)
		if isMentioned && !willBeMentioned && isDataThatStays {
			return other, true
		}
	}
	return "", false
}

// reasonToWaitFor returns why a file is held back whose dependency is. One that refers to data may be a part of it.
func reasonToWaitFor(dependency api.HoldReason) api.HoldReason {
	if dependency == api.HoldReason_HOLD_REASON_DATA {
		return dependency
	}
	return api.HoldReason_HOLD_REASON_WAITING
}

// holdNeeded holds back the deletions that would only be half of a change. They follow once an operator has delivered
// the other half.
func (c *comparison) holdNeeded(plan *Plan) {
	held := sortedPaths(plan.Held)
	var free []string
	for _, name := range plan.Delete {
		i := slices.IndexFunc(held, func(other string) bool { return c.isNeededUntil(name, other, plan.Held[other]) })
		if i < 0 {
			free = append(free, name)
		} else {
			plan.Held[name] = reasonToWaitFor(plan.Held[held[i]])
		}
	}
	plan.Delete = free
}

// isNeededUntil reports whether a file must stay until the held change to another one arrives: that may be its new
// name, or the edit that stops using it.
func (c *comparison) isNeededUntil(name, other string, reason api.HoldReason) bool {
	// A database's log must go together with the database that it belongs to, so only text files wait.
	if c.actual[name].isBinary() {
		return false
	}
	// Nobody is expected to deliver these, so the wait would never end.
	if reason == api.HoldReason_HOLD_REASON_LEFT_OVER || c.actual[other].isBinary() {
		return false
	}
	mayBeNewName := reason != api.HoldReason_HOLD_REASON_DATA && slices.Contains(c.record.Successors[name], other)
	return mayBeNewName || c.actual[other].mentions(name)
}

// holdBlocked holds back the files that replace a folder, or whose folder replaces a file, unless the plan makes room.
func (c *comparison) holdBlocked(plan *Plan) {
	var free []string
	for _, name := range plan.Write {
		isInTheWay := func(other string) bool { return isBelow(other, name) || isBelow(name, other) }
		// A folder only goes away with its last file, so one file of a task in it keeps it in the way.
		getsRoom := slices.ContainsFunc(plan.Delete, isInTheWay) && !slices.ContainsFunc(plan.Written, isInTheWay)
		if c.actual[name].Digest == blocked && !getsRoom {
			plan.Held[name] = api.HoldReason_HOLD_REASON_CONFLICT
		} else {
			free = append(free, name)
		}
	}
	plan.Write = free
}
