package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state/phrase"
)

// IsOrphaned reports whether a row is in the trash because its volume was recovered elsewhere. It is false for nil.
func IsOrphaned(row *api.Volume) bool {
	return row.GetTrash().GetReasonPhrase().GetCode() == phrase.Orphaned.Code
}

// NeedsSuccessor reports whether an operation prepares the next task of a slot in advance, to start it at the commit.
//
// Most operations only do that for a slot whose task runs. A restore also does it for a slot whose task fails or waits,
// perhaps for this very data, provided that the successor will have all of its volumes. Any other slot gets its next
// task from placement, after the commit. Jobs get no successors, because an operation waits for their tasks to end.
func (v View) NeedsSuccessor(op *api.VolumeOperation, slotID string) bool {
	slot, tasks := v.Slot(slotID), v.TasksIn(slotID)
	svc := v.Service(slot.GetServiceId())
	if svc == nil || svc.Spec.Mode == api.ModeJob {
		return false
	}
	if !volumeop.Of(op).Restores {
		return slices.ContainsFunc(tasks, Runs)
	}
	if !Declared(slot) || slot.Version == "" || op.StackStopped {
		return false // the slot isn't meant to have a task now; one without a version waits for its first rollout
	}
	if hasCompleted(Latest(tasks)) && !restartsAfterSuccess(svc) {
		return false // it has done its work
	}
	return v.hasAllVolumesAfter(op, svc, slot)
}

// hasAllVolumesAfter reports whether each volume of a slot is restored by an operation, or is intact on its target.
// The source is the node that has the data now, and the target is the node that gets it.
func (v View) hasAllVolumesAfter(op *api.VolumeOperation, svc *api.Service, slot *api.Slot) bool {
	// This task is never stored. It only fills in the placeholders in the names of the volumes.
	successor := &api.Task{ServiceId: svc.Id, SlotId: slot.Id, Version: slot.Version, NodeId: op.Target}
	for _, d := range v.TaskData(successor) {
		row := v.CopyOn(api.VolumeID(svc.Stack, d.Name), op.Source)
		if !slices.Contains(row.GetSlots(), slot.Id) { // the source has no copy of this volume for the slot
			return false
		}
		isRestored := row.Operation.GetId() == op.Id
		isAlreadyThere := op.Source == op.Target && isIntact(row)
		if !isRestored && !isAlreadyThere {
			return false
		}
	}
	return true
}

// isIntact reports whether a copy has been created, is still there, and hasn't been replaced by another one.
func isIntact(row *api.Volume) bool { return row.Exists && !row.Missing && !row.Outdated }

// IsUnfilled reports whether a restore has created a row, and hasn't given it data, whether it is still in progress or
// has ended. No task starts on such a row, as it would be empty.
func IsUnfilled(row *api.Volume) bool {
	op := row.GetOperation()
	if op.GetKind() != api.OperationRestore || op.Committed() {
		return false
	}
	return !row.Exists && len(row.Slots) == 0
}

// HasBackup reports whether a volume has a backup that can be restored.
func (v View) HasBackup(id string) bool {
	return slices.ContainsFunc(list[*api.Backup](v, backupTable, api.BackupKey(id, "")), func(b *api.Backup) bool {
		return b.ExpiredAt == nil
	})
}
