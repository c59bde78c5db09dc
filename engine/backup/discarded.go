package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// A volume's newest backup may have data that an operator has since replaced, by a restore or from the trash.
//
// For example, a restore sends generation 1 of a volume to the trash, and fills generation 2, which is backed up. The
// operator then undeletes generation 1. The newest backup now has discarded data, and a recovery must not choose it.

// isDiscarded reports whether a row has returned from the trash after a backup was taken of the data in its place.
// backups are the row's.
func isDiscarded(b *api.Backup, row *api.Volume, backups []*api.Backup) bool {
	// Backups from before the row belong to a volume that was removed, whose generations say nothing about this one.
	isSinceCreation := func(b *api.Backup) bool { return takenAt(b).After(row.CreatedAt.AsTime()) }
	if b.Generation == row.Generation || !isSinceCreation(b) {
		return false
	}
	if b.Generation > row.Generation {
		return true // only a return from the trash lowers the generation
	}
	// b has a lower generation, which usually means that it is just older. But take backups of the generations 2 and
	// then 1, and a row that has 2 again: a second undelete has reverted the first, and so discarded generation 1.
	return slices.ContainsFunc(backups, func(own *api.Backup) bool {
		return own.Generation == row.Generation && isSinceCreation(own) && takenAt(own).Before(takenAt(b))
	})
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
	return row.Origin.Generation <= b.Generation && b.Generation <= row.Generation
}

// withoutDiscarded removes a row's backups of discarded data, unless the request names a time or a backup, or no good
// one would be left. For a recovery, it also removes the backups that a restore has gone back past. row may be nil.
func withoutDiscarded(v state.View, backups []*api.Backup, row *api.Volume, r *api.RestoreVolumeRequest) []*api.Backup {
	if row == nil || r.At != nil || r.Backup != "" {
		return backups
	}
	kept := filter(backups, func(b *api.Backup) bool {
		if r.Recover && isUndoneByRestore(v, b, row) {
			return false
		}
		return !isDiscarded(b, row, backups)
	})
	if !slices.ContainsFunc(kept, isGood) {
		return backups // discarded data is better than none
	}
	return kept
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
	// ChosenAt is when the row last became the volume's data. An undelete sets it, but so does the commit of a move or
	// a restore. Only a time after the end of the row's last operation can be from an undelete.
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
	if row.Origin == nil {
		return legacyOriginOfData(v, row, backups)
	}
	return first(backups, func(b *api.Backup) bool {
		wasRestored := proto.Equal(b.TakenAt, row.Origin.TakenAt)
		return wasRestored || isSinceOrigin(b, row)
	})
}
