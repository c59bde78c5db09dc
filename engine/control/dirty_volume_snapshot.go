package control

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// markForSnapshots marks all services of a stack if a change concerns its snapshots: any of them may wait for one, or
// for data to go back.
func (d *Dirty) markForSnapshots(v state.View, delta state.Delta) {
	if stack := stackWithAffectedSnapshots(v, delta); stack != "" {
		for _, svc := range v.ServicesOf(stack) {
			d.due[svc.Id] = true
		}
	}
}

// stackWithAffectedSnapshots returns the stack to whose volume snapshots a change matters, or "".
func stackWithAffectedSnapshots(v state.View, delta state.Delta) string {
	// After is nil for a deleted row, which matches no case.
	switch row := delta.After.(type) {
	case *api.Volume:
		before, _ := delta.Before.(*api.Volume)
		if state.VolumeSnapshotOf(row) != nil || state.VolumeSnapshotOf(before) != nil {
			return row.Stack()
		}
	case *api.BackupRun:
		if row.Kind == api.RunSnapshot {
			return api.StackOfSubject(row.Subject)
		}
	case *api.Task:
		// In a rollback with data, no task of the stack starts until all outgoing ones have stopped.
		stack, _ := spec.SplitServiceID(row.ServiceId)
		hasStopped := !state.Live(row) && row.StopSince != nil
		if hasStopped && state.TakesDataBack(v.Release(stack, v.Stack(stack).GetRelease())) {
			return stack
		}
	case *api.Rollout:
		stack, _ := spec.SplitServiceID(row.ServiceId)
		if len(row.Policy.GetSnapshot()) > 0 && row.Phase == api.PhaseRollback {
			return stack
		}
	case *api.Release:
		if len(v.VolumeSnapshotsOf(row.Stack)) > 0 || state.TakesDataBack(row) {
			return row.Stack
		}
	}
	return ""
}
