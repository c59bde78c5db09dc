package volume

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/state"
	"orch/internal/span"
)

// reportTimeout is how long a node that has come back has to report an abandoned copy before that may be purged.
const reportTimeout = time.Hour

// expire returns the changes of the trash that are due, and when the next one is.
func expire(v state.View, now time.Time, mayExpire bool) (commands []*api.Command, wake time.Time) {
	e := newEdit(v, now)
	for _, row := range v.TrashedVolumes() {
		n := v.Node(row.NodeId)
		switch until := expiry(row, n); {
		case row.Busy():
		case row.Trash.Purge:
			if n == nil {
				e.delete(row)
			}
		case n != nil && e.isUsedAgain(row):
			row = e.row(row)
			row.Trash = nil
			e.place(row, n)
		case until.IsZero(), !mayExpire:
		case now.Before(until):
			wake = span.Earlier(wake, until)
		case n == nil, row.Kind != api.VolumeManaged:
			e.forget(row)
		case n.Status == api.NodeUp && state.KnowsRows(n) && !isLastResort(v, row) && len(borrowers(v, row)) == 0:
			e.row(row).Trash.Purge = true
		}
	}
	return batches(e.change()), wake
}

// expiry returns when a row is to leave the trash, or the zero time for never. n is nil for a removed node.
func expiry(row *api.Volume, n *api.Node) time.Time {
	if row.Trash.Until == nil {
		return time.Time{}
	}
	until := row.Trash.Until.AsTime()
	if reported := n.GetStatusSince().AsTime().Add(reportTimeout); row.Trash.Unseen && reported.After(until) {
		return reported
	}
	return until
}

// isUsedAgain reports whether a copy in the trash is that of a volume which is declared again and isn't pinned. Such a
// volume has no generations, so its tasks get the same copy, and its driver might delete the data for all nodes.
func (e *edit) isUsedAgain(row *api.Volume) bool {
	return row.Kind == api.VolumeManaged && row.Generation == 0 && !e.hasCopyOn(row.Id, row.NodeId) &&
		e.view.DeclarationOf(row) == state.Unpinned
}

// isLastResort reports whether the copy that has taken the place of one in the trash is lost or in doubt.
func isLastResort(v state.View, row *api.Volume) bool {
	return slices.ContainsFunc(v.Copies(row.Id), func(c *api.Volume) bool {
		replaces := sharesSlot(c, row) || row.Trash.Operation != "" && row.Trash.Operation == c.Operation.GetId()
		return !c.InTrash() && replaces && isInDoubt(v, c)
	})
}

// isInDoubt reports whether tasks can't use a row until its node or its data is back, or an operator decides.
func isInDoubt(v state.View, row *api.Volume) bool {
	return row.Missing || row.Outdated || row.Unowned || v.Node(row.NodeId).GetStatus() != api.NodeUp
}

func sharesSlot(a, b *api.Volume) bool {
	return slices.ContainsFunc(a.Slots, func(id string) bool { return slices.Contains(b.Slots, id) })
}
