// Legacy: up to 0.2.0, rows have no TrashStays, so an undelete is inferred from generations. A move, a restore or an
// import raises a row's generation, and only a return from the trash lowers it. After a move, the evidence only lasts
// while the old copies are in the trash.

package backup

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// legacyIsDiscarded is isDiscarded for a backup from before the stays that a row has recorded.
func legacyIsDiscarded(v state.View, b *api.Backup, row *api.Volume, backups []*api.Backup) bool {
	if b.Generation == row.Generation || !isSinceCreation(b, row) {
		return false
	}
	if b.Generation > row.Generation || isSkippedByMove(v, b, row) {
		return true
	}
	// b has a lower generation, which usually means that it is just older. But take backups of the generations 2 and
	// then 1, and a row that has 2 again: a second undelete has reverted the first, and so discarded generation 1.
	return slices.ContainsFunc(backups, func(own *api.Backup) bool {
		return own.Generation == row.Generation && isSinceCreation(own, row) && takenAt(own).Before(takenAt(b))
	})
}

// isSkippedByMove reports whether moves have taken a row from a generation below a backup's to one above.
// If an undelete of generation 1 discards 2, and a move then makes 1 into 3, the row has none of the data of 2.
func isSkippedByMove(v state.View, b *api.Backup, row *api.Volume) bool {
	if row.Operation.GetKind() != api.OperationMove || b.Generation >= row.Generation || !isSinceCreation(b, row) {
		return false
	}
	// Only the last move is on record. After several, the copy that the undelete has replaced is the evidence, unless
	// the row was filled since, perhaps from this very backup.
	isReplaced := func(old *api.Volume) bool {
		reason := old.GetTrash().GetReasonPhrase().GetCode()
		return old.Generation == b.Generation && reason == phrase.TrashReplaced(0, "").Code
	}
	if row.Origin.GetGeneration() < b.Generation && slices.ContainsFunc(v.Copies(row.Id), isReplaced) {
		return true
	}
	source := first(v.Copies(row.Id), func(old *api.Volume) bool {
		return isLeftByMove(old) && old.Trash.Operation == row.Operation.Id
	})
	return source != nil && source.Generation < b.Generation
}
