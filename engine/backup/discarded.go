package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// A volume's newest backup may have data that an operator has since replaced, by a restore or from the trash.
//
// For example, a restore sends generation 1 of a volume to the trash, and fills generation 2, which is backed up. The
// operator then undeletes generation 1. The newest backup now has discarded data, and a recovery must not choose it.
//
// No row has the history of its data, so it is inferred from generations. A move, a restore or an import gives a row a
// generation above all that the volume has, and only a return from the trash lowers it. If an undelete is followed by
// a move, and the old copies then leave the trash, the evidence is gone, and discarded data passes for older data.
// That only matters until the row's next backup.

// isDiscarded reports whether a row has returned from the trash after a backup was taken of the data in its place.
// backups are the row's.
func isDiscarded(v state.View, b *api.Backup, row *api.Volume, backups []*api.Backup) bool {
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

// isSinceCreation reports whether a backup is newer than a row. Otherwise it is from a removed volume with the same
// name, whose generations say nothing about this one.
func isSinceCreation(b *api.Backup, row *api.Volume) bool {
	return takenAt(b).After(row.CreatedAt.AsTime())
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

// isLeftByMove reports whether a copy is in the trash because it was the source of a move.
func isLeftByMove(row *api.Volume) bool {
	return row.GetTrash().GetReasonPhrase().GetCode() == phrase.MovedTo("").Code
}

// isUndoneByRestore reports whether a restore has taken a row back to one of its backups from before b. For
// example, an operator restores Monday's backup because Tuesday's data is bad. If the node is then lost, a recovery
// must not bring Tuesday's back.
func isUndoneByRestore(v state.View, b *api.Backup, row *api.Volume) bool {
	if row.Origin == nil {
		return legacyIsUndoneByRestore(v, b, row)
	}
	wentBackTo := row.Origin.TakenAt // nil: the data isn't from one of its own backups
	return wentBackTo != nil && takenAt(b).After(wentBackTo.AsTime()) && !isSinceOrigin(b, row)
}

// isSinceOrigin reports whether a backup was made after a row got its present data. If a restore has filled generation
// 2, and a move has made that 3, the backups of both generations were.
func isSinceOrigin(b *api.Backup, row *api.Volume) bool {
	return isSinceCreation(b, row) && row.Origin.Generation <= b.Generation && b.Generation <= row.Generation
}

// withoutDiscarded removes a row's backups of discarded data, unless the request names a backup or a time at which
// that data may have been in use, or no good one would be left. For a recovery, it also removes the backups that a
// restore has gone back past. row may be nil.
func withoutDiscarded(v state.View, backups []*api.Backup, row *api.Volume, r *api.RestoreVolumeRequest) []*api.Backup {
	if row == nil || r.Backup != "" || !meansPresentData(v, row, r) {
		return backups
	}
	kept := filter(backups, func(b *api.Backup) bool {
		if r.Recover && isUndoneByRestore(v, b, row) {
			return false
		}
		return !isDiscarded(v, b, row, backups)
	})
	if !slices.ContainsFunc(kept, isGood) {
		return backups // discarded data is better than none
	}
	return kept
}

// Discarded returns the ids of a subject's backups whose data an undelete has replaced.
func Discarded(v state.View, subject string) (ids []string) {
	for _, t := range loadSubject(v, subject).tracks {
		for _, b := range t.unexpired {
			if t.isDiscarded(v, b) {
				ids = append(ids, b.Id)
			}
		}
	}
	return ids
}

func (t *track) isDiscarded(v state.View, b *api.Backup) bool {
	return t.row != nil && isDiscarded(v, b, t.row, t.unexpired)
}

// newestKept returns the newest backup that meets a condition and isn't discarded, or nil.
func (t *track) newestKept(v state.View, meets func(*api.Backup) bool) *api.Backup {
	return first(t.unexpired, func(b *api.Backup) bool { return meets(b) && !t.isDiscarded(v, b) })
}

// undeletedAt returns when a track's copy came out of the trash in place of the data in b, or else the zero time.
func (t *track) undeletedAt(b *api.Backup) time.Time {
	row := t.row
	if row == nil || b.Generation == row.Generation {
		return time.Time{}
	}
	if row.CreatedAt.AsTime().After(takenAt(b)) {
		return time.Time{} // it is a new volume under an old name
	}
	if row.ChosenAt == nil {
		return time.Time{} // it was only discovered on its node
	}
	// ChosenAt is when the row last became the volume's data. The commit of a move or a restore sets it too. A time
	// after the end of the row's last operation is from an undelete, or from an adoption, which counts as one here.
	chosenAt := row.ChosenAt.AsTime()
	isChosenByOperation := row.Operation != nil && !row.Operation.EndedAt.AsTime().Before(chosenAt)
	if row.Busy() || isChosenByOperation {
		return time.Time{}
	}
	return chosenAt
}

// originOfData returns the newest of a row's backups whose data the row continues, or nil. row may be nil.
func originOfData(v state.View, row *api.Volume, backups []*api.Backup) *api.Backup {
	if row == nil {
		return nil
	}
	backups = filter(backups, func(b *api.Backup) bool { return !isSkippedByMove(v, b, row) })
	if row.Origin == nil {
		return legacyOriginOfData(v, row, backups)
	}
	return first(backups, func(b *api.Backup) bool {
		wasRestored := proto.Equal(b.TakenAt, row.Origin.TakenAt) // this one may be older than the row
		return wasRestored || isSinceOrigin(b, row)
	})
}
