// Legacy: up to 0.2.0, rows have no Origin, so it is inferred from their last operation, the runs and the trash.

package backup

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
)

// legacyIsUndoneByRestore is isUndoneByRestore for a row without an origin.
func legacyIsUndoneByRestore(v state.View, b *api.Backup, row *api.Volume) bool {
	if restore := earlierRestore(v, row); restore != nil {
		return b.Generation < restore.Generation && takenAt(b).After(takenAt(restore.Backup))
	}
	op := row.Operation
	if op.GetKind() != api.OperationRestore || op.RunSubject != row.Id || !op.Committed() {
		return false
	}
	// A backup of the present generation was made after the restore, so it stays valid.
	return b.Generation != row.Generation && takenAt(b).After(op.TakenAt.AsTime())
}

// earlierRestore returns the run that restored a row's data before the row's last operation, or nil. A row only records
// that last operation, so a move or a backup that stops tasks would otherwise hide the restore.
func earlierRestore(v state.View, row *api.Volume) *api.BackupRun {
	op := row.Operation
	if op == nil {
		return nil
	}
	hasMadeGeneration := op.Generation == row.Generation && op.Kind != api.OperationBackup
	if hasMadeGeneration && op.Kind != api.OperationMove {
		return nil // the data comes from that operation itself, such as an import
	}
	restore := first(v.BackupRunsOf(row.Id), func(run *api.BackupRun) bool {
		return run.Kind == api.RunRestore && run.VolumeKey == row.Key() && run.Outcome == api.OutcomeSucceeded
	})
	if restore == nil || restore.EndedAt.AsTime().Before(row.CreatedAt.AsTime()) { // of a removed volume with that key
		return nil
	}
	if hasMadeGeneration && wasMoved(v, row.Id, restore.Generation) {
		return restore
	}
	if !hasMadeGeneration && restore.Generation == row.Generation { // as after a move that has failed
		return restore
	}
	return nil
}

// wasMoved reports whether a move has copied a generation of a volume, which it then leaves in the trash.
func wasMoved(v state.View, volume string, generation uint64) bool {
	return slices.ContainsFunc(v.Copies(volume), func(old *api.Volume) bool {
		return old.Generation == generation && isLeftByMove(old)
	})
}

// legacyOriginOfData is originOfData for a row without an origin. That includes a row whose data was never replaced.
func legacyOriginOfData(v state.View, row *api.Volume, backups []*api.Backup) *api.Backup {
	op := row.Operation
	restore := earlierRestore(v, row)
	return first(backups, func(b *api.Backup) bool {
		switch {
		case b.Generation == row.Generation:
			return true
		case restore != nil:
			// A restore has filled generation 2, and a move has made that 3. The origin is a backup of generation 2,
			// or else the one that was restored.
			isSinceRestore := restore.Generation <= b.Generation && b.Generation < row.Generation
			return isSinceRestore || b.Id == restore.Backup.GetId()
		case op.GetGeneration() != row.Generation:
			return false // the data doesn't come from the row's last operation
		case op.GetKind() == api.OperationMove:
			return true // it has changed the generation, but not the data
		}
		return proto.Equal(b.TakenAt, op.GetTakenAt()) // the operation has restored this backup
	})
}

// legacyFilledAt returns when a restore, a recovery or an import gave a row its data, or the zero time if that is
// unknown. It stands for the time in an origin.
func legacyFilledAt(v state.View, row *api.Volume) time.Time {
	op := row.Operation
	replacesData := op.GetKind() != api.OperationMove && op.GetKind() != api.OperationBackup
	if replacesData && op.Committed() && op.Generation == row.Generation {
		return row.ChosenAt.AsTime()
	}
	if restore := earlierRestore(v, row); restore != nil {
		return restore.EndedAt.AsTime()
	}
	return time.Time{}
}
