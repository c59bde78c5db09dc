package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// This file works out which copies and backups continue the data that a volume had at a time.
//
// A copy's data has been in use since its origin, except while it was in the trash. A move keeps both records, so it
// makes no difference. For example, a restore fills a volume on Monday, another one replaces that data on Wednesday,
// and an undelete brings it back on Thursday. That copy continues Tuesday's data, and so does its backup of Friday.

// wasInUseAt reports whether a copy continues the data that its volume had at a time.
func wasInUseAt(v state.View, row *api.Volume, at time.Time) bool {
	if at.Before(firstUsedAt(v, row)) {
		return false
	}
	if row.InTrash() && !at.Before(row.Trash.At.AsTime()) {
		return false
	}
	return !slices.ContainsFunc(row.TrashStays, func(s *api.TrashStay) bool {
		return !at.Before(s.From.AsTime()) && at.Before(s.To.AsTime())
	})
}

// firstUsedAt returns when a copy's data first became its volume's, or the zero time if it always was.
func firstUsedAt(v state.View, row *api.Volume) time.Time {
	if row.ChosenAt == nil {
		return time.Time{} // it was only discovered on its node
	}
	// An operator may adopt a copy that was never in the trash. Only the one that it has replaced shows when.
	if rival := rivalOfUndelete(v, row); rival != nil && len(row.TrashStays) == 0 {
		return rival.Trash.At.AsTime()
	}
	if at := row.Origin.GetAt(); at != nil {
		return at.AsTime()
	}
	if at := legacyFilledAt(v, row); !at.IsZero() {
		return at
	}
	return row.CreatedAt.AsTime()
}

// isBackupOf reports whether a backup was taken of a copy's data, before or after any moves.
func isBackupOf(v state.View, b *api.Backup, row *api.Volume) bool {
	hadGeneration := row.Origin.GetGeneration() <= b.Generation && b.Generation <= row.Generation
	return hadGeneration && wasInUseAt(v, row, takenAt(b))
}

// isBackupOfAny reports whether a backup was taken of the data of any of some copies.
func isBackupOfAny(v state.View, b *api.Backup, rows []*api.Volume) bool {
	return slices.ContainsFunc(rows, func(row *api.Volume) bool { return isBackupOf(v, b, row) })
}

// isContinuedByAny reports whether any of some copies was backed up to a backup, or restored from it.
func isContinuedByAny(v state.View, b *api.Backup, rows []*api.Volume) bool {
	wasRestored := func(row *api.Volume) bool { return proto.Equal(b.TakenAt, row.Origin.GetTakenAt()) }
	return isBackupOfAny(v, b, rows) || slices.ContainsFunc(rows, wasRestored)
}

// knownCopies returns a track's row, and then the copies in the trash that have been in its place.
func (t *track) knownCopies(v state.View) []*api.Volume {
	if t.row == nil {
		return nil
	}
	isOwnSlot := func(slot string) bool { return slices.Contains(t.row.Slots, slot) }
	trashed := filter(v.Copies(t.row.Id), func(old *api.Volume) bool {
		wasEverUsed := old.ChosenAt != nil && old.Trash.GetSnapshot() == nil
		return old.InTrash() && wasEverUsed && slices.ContainsFunc(old.Slots, isOwnSlot)
	})
	return append([]*api.Volume{t.row}, trashed...)
}

// copiesInUseAt returns the known copies that continue a track's data at a time. A move leaves two of them.
func (t *track) copiesInUseAt(v state.View, at time.Time) []*api.Volume {
	return filter(t.knownCopies(v), func(row *api.Volume) bool { return wasInUseAt(v, row, at) })
}

// mayContinue reports whether a later backup continues a track's data at a time, or may do so for all that is known.
func (t *track) mayContinue(v state.View, b *api.Backup, at time.Time) bool {
	inUse := t.copiesInUseAt(v, at)
	if isBackupOfAny(v, b, inUse) {
		return true
	}
	if isBackupOfAny(v, b, t.knownCopies(v)) {
		return false
	}
	// The backup's copy is gone from the trash. If another copy was in use at the time, the backup has other data.
	// The source of a move doesn't show that, as the lost copy may have been its target.
	if slices.ContainsFunc(inUse, func(row *api.Volume) bool { return !isLeftByMove(row) }) {
		return false
	}
	return !isOfRestoreSince(v, b, at)
}

// isOfRestoreSince reports whether the runs show that a backup has data which was restored after a time.
func isOfRestoreSince(v state.View, b *api.Backup, at time.Time) bool {
	return slices.ContainsFunc(v.BackupRunsOf(b.Subject), func(run *api.BackupRun) bool {
		hasRestored := run.Kind == api.RunRestore && run.Outcome == api.OutcomeSucceeded
		isBetween := run.EndedAt.AsTime().After(at) && run.EndedAt.AsTime().Before(takenAt(b))
		return hasRestored && isBetween && run.Generation == b.Generation
	})
}
