package volume

import (
	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// checkNoNewerDataRemoved refuses to reverse a stack's last operation if the data that took the place of its rows has
// been removed since. The operator may well mean that removal, and would get stale data instead. Unless a task has new
// data by now, no copy would be replaced, so nothing would even ask for a confirmation.
func checkNoNewerDataRemoved(v state.View, replaced []*api.Volume) error {
	var stale *api.Volume
	var removed []*api.Volume
	for _, old := range replaced {
		for _, row := range v.Copies(old.Id) {
			if isRemoved(row) && isNewerDataOf(row, old) {
				stale = old
				removed = append(removed, row)
			}
		}
	}
	if stale == nil {
		return nil
	}
	return refuse(state.Invalid, "stack %q has newer data in the trash, which was removed after its last move, "+
		"import, restore or recovery, so nothing was changed: to bring back the removed data, %s; to bring back "+
		"the older data that the operation has replaced, %s",
		stale.Stack(), wayToUndelete(v, removed...), wayToUndelete(v, stale))
}

// isRemoved reports whether a copy went to the trash without being replaced by another one, and can still come back.
func isRemoved(row *api.Volume) bool {
	if !row.InTrash() || row.Unowned {
		return false
	}
	if isBeingPurged(row) || row.Missing {
		return false // its data is gone, or about to be
	}
	if state.IsAbandoned(row) {
		return !row.Trash.Unseen // until its node reports it again, it is lost
	}
	reason := row.Trash.ReasonPhrase
	return phrase.Same(reason, phrase.TrashRemoved) ||
		phrase.Same(reason, phrase.TrashStackRemoved) ||
		phrase.Same(reason, phrase.TrashStackHadTTL)
}

// isNewerDataOf reports whether a copy in the trash was used in place of an older one, and isn't another replica's.
func isNewerDataOf(row, old *api.Volume) bool {
	if !row.Trash.At.AsTime().After(old.Trash.At.AsTime()) {
		return false
	}
	if row.Operation.GetId() == old.Trash.Operation {
		return true // it is that operation's result, even if a release has given it other slots since
	}
	// Without slots, nothing tells replicas apart, and a needless refusal loses no data.
	hasNoSlots := len(row.Slots) == 0 || len(old.Slots) == 0
	return hasNoSlots || sharesNodeOrSlot(row, old)
}
