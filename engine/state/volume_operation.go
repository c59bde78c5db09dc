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

// LastOperationRow returns a row with the newest operation that a slot takes or took part in, or nil. If that operation
// has rows on several nodes, it is one on the slot's node.
func (v View) LastOperationRow(slot string) (newest *api.Volume) {
	for _, row := range find[*api.Volume](v, volumesByOperationSlot, slot) {
		if newest == nil || isBetterOperationRow(row, newest, slot) {
			newest = row
		}
	}
	return newest
}

// isBetterOperationRow reports whether LastOperationRow prefers row to the best one so far.
func isBetterOperationRow(row, best *api.Volume, slot string) bool {
	op := row.Operation
	// All rows of a stack's restore have the same operation with all slots, so prefer one with this slot's data.
	if op.OfStack && op.Id == best.Operation.Id && slices.Contains(row.Slots, slot) {
		return true
	}
	if best.Busy() {
		return false // an operation in progress is the newest one
	}
	return row.Busy() || op.StartedAt.AsTime().After(best.Operation.StartedAt.AsTime())
}

// operationSlots returns the keys of a row in volumesByOperationSlot.
func operationSlots(v *api.Volume) []string {
	if v.InTrash() {
		return nil
	}
	return slices.Compact(slices.Sorted(slices.Values(v.Operation.GetSlots())))
}

// UncommittedSource returns the id of the node on which a slot's data still is, if its newest operation hasn't been
// committed: it is in progress, or has ended before that. Otherwise it returns "". The slot's tasks may start on that
// node even if it is drained.
func (v View) UncommittedSource(slot string) string {
	row := v.LastOperationRow(slot)
	// The row may have changed its node since the operation ended, as by `orch volume adopt`.
	if op := row.GetOperation(); op != nil && !op.Committed() && op.Source == row.NodeId {
		return op.Source
	}
	return ""
}

// IsStandby reports whether a task was prepared for an operation on volumes, and was never allowed to start.
func IsStandby(t *api.Task) bool { return isPreparedSuccessor(t) && t.Hold }

// isPreparedSuccessor reports whether an operation on volumes has created a task, which may be nil.
func isPreparedSuccessor(t *api.Task) bool { return t.GetOperation() != "" }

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
	if !IsRegular(slot) || slot.Version == noVersion || op.StackStopped {
		return false // the slot isn't meant to have a task now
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
	if op == nil || op.Committed() || row.Exists {
		return false
	}
	// Without FillsNewRow, a listed slot's task may have created the volume, and not reported that yet.
	restoresUnusedRow := op.Kind == api.OperationRestore && len(row.Slots) == 0
	return op.FillsNewRow || restoresUnusedRow
}
