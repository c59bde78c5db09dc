package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/api/volumeop"
	"orch/engine/state/phrase"
)

// IsOrphaned reports whether a row is in the trash because its volume was recovered elsewhere. nil isn't.
func IsOrphaned(row *api.Volume) bool {
	return row.GetTrash().GetReasonPhrase().GetCode() == phrase.Orphaned.Code
}

// NeedsSuccessor reports whether an operation prepares a task for a slot that takes part. It does so for a task that
// runs. A restore also does for one that fails or waits, perhaps for this very data, provided that the successor will
// have all of its volumes; otherwise placement decides after the commit.
func (v View) NeedsSuccessor(op *api.VolumeOperation, id string) bool {
	slot, tasks := v.Slot(id), v.TasksIn(id)
	svc := v.Service(slot.GetServiceId())
	switch {
	case svc == nil, svc.Spec.Mode == api.ModeJob:
		return false
	case !volumeop.Of(op).Restores:
		return slices.ContainsFunc(tasks, Runs)
	case !Declared(slot), slot.Version == "", op.StackStopped:
		return false
	}
	policy := svc.Spec.Restart.GetCondition()
	if Latest(tasks).GetStatus().GetState() == api.TaskState_TASK_STATE_COMPLETE &&
		(policy == api.RestartOnFailure || policy == api.RestartNone) {
		return false
	}
	for _, d := range v.TaskData(&api.Task{ServiceId: svc.Id, SlotId: id, Version: slot.Version, NodeId: op.Target}) {
		row := v.CopyOn(api.VolumeID(svc.Stack, d.Name), op.Source)
		sound := row.GetExists() && !row.Missing && !row.Outdated && op.Source == op.Target
		if !slices.Contains(row.GetSlots(), id) || !sound && row.Operation.GetId() != op.Id {
			return false
		}
	}
	return true
}

// IsUnfilled reports whether a restore has created a row, and hasn't given it data, whether it is still in progress or
// has ended. No task starts on such a row, as it would be empty.
func IsUnfilled(row *api.Volume) bool {
	op := row.GetOperation()
	return op.GetKind() == api.OperationRestore && !op.Committed() && !row.Exists && len(row.Slots) == 0
}

// HasBackup reports whether a volume has a backup that can be restored.
func (v View) HasBackup(id string) bool {
	return slices.ContainsFunc(list[*api.Backup](v, backupTable, api.BackupKey(id, "")), func(b *api.Backup) bool {
		return b.ExpiredAt == nil
	})
}
