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

// expire returns the changes of the trash that are due, and when the next one is.
func expire(v state.View, now time.Time, clock clockTrust) (commands []*api.Command, wake time.Time) {
	e := newEdit(v, now)
	for _, row := range v.TrashedVolumes() {
		if row.Busy() {
			continue
		}
		node := v.Node(row.NodeId)
		if row.Trash.Purge {
			if node == nil {
				e.delete(row) // a removed node will never confirm the purge
			}
			continue
		}
		if node != nil && e.isUsedAgain(row) {
			undeleted := e.modify(row)
			undeleted.Trash = nil
			e.place(undeleted, node) // so that hasCopyOn sees it, and no second copy on this node is undeleted
			continue
		}
		until := expiry(row, node)
		if until.IsZero() || clock == clockMayBeWrong {
			continue
		}
		if now.Before(until) {
			wake = span.Earlier(wake, until)
		} else {
			e.purgeExpired(row, node)
		}
	}
	return batches(e.change()), wake
}

// purgeExpired purges a row whose time in the trash is up, unless it has to stay for now. node is nil for a removed
// node.
func (e *edit) purgeExpired(row *api.Volume, node *api.Node) {
	if node == nil || row.Kind != api.VolumeManaged {
		e.forget(row) // orch can't delete this data, so only the row goes
		return
	}
	if node.Status != api.NodeUp || !state.KnowsRows(node) {
		return // its node can't delete it now, so it may as well remain available to Undelete
	}
	if isLastResort(e.view, row) || len(externalUsers(e.view, row)) > 0 {
		return // it may be the only good copy, or a stack mounts it as an external volume
	}
	e.modify(row).Trash.Purge = true
}

// expiry returns when a row is to leave the trash, or the zero time for never. node is nil for a removed node.
func expiry(row *api.Volume, node *api.Node) time.Time {
	if row.Trash.Until == nil {
		return time.Time{}
	}
	until := row.Trash.Until.AsTime()
	// A node that has just come back gets time to report an abandoned copy, which restarts its time in the trash. The
	// row is Unseen until then.
	reportDeadline := node.GetStatusSince().AsTime().Add(reportTimeout)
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

// isLastResort reports whether tasks can't use the copy that has taken the place of one in the trash.
func isLastResort(v state.View, row *api.Volume) bool {
	return slices.ContainsFunc(v.Copies(row.Id), func(c *api.Volume) bool {
		sameOperation := row.Trash.Operation != "" && row.Trash.Operation == c.Operation.GetId()
		replaces := sameOperation || sharesSlot(c, row)
		return !c.InTrash() && replaces && isUnusable(v, c)
	})
}
