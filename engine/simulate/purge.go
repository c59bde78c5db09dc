package simulate

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeorders"
)

// purge deletes what the orders ask for, and what failed moves have written to folders and external volumes.
func (a *agent) purge(w *World) {
	d := w.disk(a.host)
	for _, c := range d.sorted() {
		if c.uncommittedOp != "" && a.isCommitted(c) {
			c.uncommittedOp = "" // otherwise shouldDelete would take it for the remains of a failed move
		}
		if a.shouldDelete(c) {
			w.announceErasing(c)
			delete(d.copies, c.location())
		}
	}
}

// isCommitted reports whether a copy that an operation has filled has become the data of a row on this node.
func (a *agent) isCommitted(c *Copy) bool {
	describesCopy := func(row *api.Volume) bool {
		if row.NodeId != a.nodeID || locateRow(row, row.Generation) != c.location() {
			return false
		}
		if !row.InTrash() {
			return true
		}
		// A folder may have been moved here and put in the trash before this agent saw the commit. It must not be
		// emptied then. But a row in the trash from another operation is about earlier data at the same path.
		return !volumeorders.IsManaged(row) && row.Operation.GetId() == c.uncommittedOp
	}
	return a.rows().First(describesCopy) != nil
}

func (a *agent) shouldDelete(c *Copy) bool {
	if c.isManaged() {
		return a.rows().MayPurge(c.runtime, c.ID, c.Generation, c.Unowned) && !a.inUse(c)
	}
	// A folder or an external volume is only deleted if an operation has filled it and ended without a commit.
	if c.uncommittedOp == "" {
		return false
	}
	isFilling := func(row *api.Volume) bool { return row.Busy() && row.Operation.Id == c.uncommittedOp }
	return a.rows().First(isFilling) == nil
}

// inUse reports whether a task has mounted a copy, which keeps its runtime from deleting it.
func (a *agent) inUse(c *Copy) bool {
	for _, all := range a.mounts {
		if slices.ContainsFunc(all, func(u Use) bool { return u.Copy == c }) {
			return true
		}
	}
	return false
}
