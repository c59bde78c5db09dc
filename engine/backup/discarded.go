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
// A row records its stays in the trash, and keeps them through moves and restores. A second undelete needs no special
// case: generation 2 returns with a stay of its own, which covers the backups that generation 1 has got meanwhile.

// isDiscarded reports whether a row has returned from the trash after a backup was taken of the data in its place.
// backups are the row's.
func isDiscarded(v state.View, b *api.Backup, row *api.Volume, backups []*api.Backup) bool {
	if isBeforeRecordedStays(b, row) {
		return legacyIsDiscarded(v, b, row, backups)
	}
	if lastStay := row.TrashStays[len(row.TrashStays)-1]; takenAt(b).After(lastStay.To.AsTime()) {
		// An operator may also adopt an older copy that wasn't in the trash. Otherwise generations only rise.
		return b.Generation > row.Generation
	}
	return stayThatDiscarded(b, row) != nil
}

// isBeforeRecordedStays reports whether a row has recorded no stay in the trash that began before a backup.
func isBeforeRecordedStays(b *api.Backup, row *api.Volume) bool {
	return len(row.TrashStays) == 0 || !takenAt(b).After(row.TrashStays[0].From.AsTime())
}

// stayThatDiscarded returns the stay in the trash whose end has discarded the data in a backup, or nil.
func stayThatDiscarded(b *api.Backup, row *api.Volume) *api.TrashStay {
	stay := first(row.GetTrashStays(), func(s *api.TrashStay) bool {
		return b.Generation != s.Generation && isDuringStay(takenAt(b), s)
	})
	if stay == nil {
		return nil
	}
	restoredTo := row.Origin.GetTakenAt().AsTime()
	if isDuringStay(restoredTo, stay) && !takenAt(b).After(restoredTo) {
		return nil // an operator has restored that data after all
	}
	return stay
}

func isDuringStay(t time.Time, s *api.TrashStay) bool {
	return t.After(s.From.AsTime()) && !t.After(s.To.AsTime())
}

// isSinceCreation reports whether a backup is newer than a row. Otherwise it is from a removed volume with the same
// name, whose generations say nothing about this one.
func isSinceCreation(b *api.Backup, row *api.Volume) bool {
	return takenAt(b).After(row.CreatedAt.AsTime())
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

// Listed returns a subject's unexpired backups, newest first, with Discarded set.
func Listed(v state.View, subject string) []*api.Backup {
	s := loadSubject(v, subject)
	backups := Unexpired(v, subject)
	for i, b := range backups {
		t := first(s.tracks, func(t *track) bool { return slices.Contains(t.unexpired, b) })
		if t != nil && t.isDiscarded(v, b) {
			backups[i] = proto.CloneOf(b)
			backups[i].Discarded = true
		}
	}
	return backups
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
	if stay := stayThatDiscarded(b, row); stay != nil {
		return stay.To.AsTime()
	}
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
	backups = filter(backups, func(b *api.Backup) bool {
		if isBeforeRecordedStays(b, row) {
			return !isSkippedByMove(v, b, row)
		}
		return stayThatDiscarded(b, row) == nil
	})
	if row.Origin == nil {
		return legacyOriginOfData(v, row, backups)
	}
	return first(backups, func(b *api.Backup) bool {
		wasRestored := proto.Equal(b.TakenAt, row.Origin.TakenAt) // this one may be older than the row
		return wasRestored || isSinceOrigin(b, row)
	})
}
