package volume

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// How rows leave the trash. Once a row's time is up, this file sets Trash.Purge. Its agent then deletes the data, and
// Observe deletes the row when the node no longer reports the copy.

// reportTimeout is how long a node that has come back has to report an abandoned copy before that may be purged.
const reportTimeout = time.Hour

// expire returns the changes of the trash that are due, and when the next one is. mayExpire is false while the clock
// may be wrong.
func expire(v state.View, now time.Time, mayExpire bool) (commands []*api.Command, wake time.Time) {
	e := newEdit(v, now)
	for _, row := range v.TrashedVolumes() {
		if row.Busy() {
			continue
		}
		n := v.Node(row.NodeId)
		if row.Trash.Purge {
			if n == nil {
				e.delete(row) // a removed node will never confirm the purge
			}
			continue
		}
		if n != nil && e.isUsedAgain(row) {
			undeleted := e.modify(row)
			undeleted.Trash = nil
			e.place(undeleted, n) // so that hasCopyOn sees it, and no second copy on this node is undeleted
			continue
		}
		until := expiry(row, n)
		if until.IsZero() || !mayExpire {
			continue
		}
		if now.Before(until) {
			wake = span.Earlier(wake, until)
		} else {
			e.purgeExpired(row, n)
		}
	}
	return batches(e.change()), wake
}

// purgeExpired purges a row whose time in the trash is up, unless it has to stay for now. n is nil for a removed node.
func (e *edit) purgeExpired(row *api.Volume, n *api.Node) {
	if n == nil || row.Kind != api.VolumeManaged {
		e.forget(row) // orch can't delete this data, so only the row goes
		return
	}
	if n.Status != api.NodeUp || !state.KnowsRows(n) {
		return // its node can't delete it now, so it may as well remain available to Undelete
	}
	if isLastResort(e.view, row) || len(borrowers(e.view, row)) > 0 {
		return // it may be the only good copy, or a stack mounts it as an external volume
	}
	e.modify(row).Trash.Purge = true
}

// expiry returns when a row is to leave the trash, or the zero time for never. n is nil for a removed node.
func expiry(row *api.Volume, n *api.Node) time.Time {
	if row.Trash.Until == nil {
		return time.Time{}
	}
	until := row.Trash.Until.AsTime()
	// A node that has just come back gets time to report an abandoned copy, which restarts its time in the trash. The
	// row is Unseen until then.
	reportDeadline := n.GetStatusSince().AsTime().Add(reportTimeout)
	if row.Trash.Unseen && reportDeadline.After(until) {
		return reportDeadline
	}
	return until
}

// isUsedAgain reports whether a copy has to leave the trash because tasks use it again. That happens when a stack is
// deployed again with a volume that isn't pinned, such as one on NFS. Such a volume has no generations, so the new
// tasks get the very same copy. A purge might delete their data on all nodes.
func (e *edit) isUsedAgain(row *api.Volume) bool {
	if row.Kind != api.VolumeManaged || row.Generation != 0 {
		return false
	}
	return !e.hasCopyOn(row.Id, row.NodeId) && e.view.DeclarationOf(row) == state.Unpinned
}

// isLastResort reports whether the copy that has taken the place of one in the trash is in doubt: tasks can't use it
// until its node or its data is back, or an operator decides.
func isLastResort(v state.View, row *api.Volume) bool {
	return slices.ContainsFunc(v.Copies(row.Id), func(c *api.Volume) bool {
		sameOperation := row.Trash.Operation != "" && row.Trash.Operation == c.Operation.GetId()
		replaces := sameOperation || sharesSlot(c, row)
		return !c.InTrash() && replaces && isInDoubt(v, c)
	})
}
