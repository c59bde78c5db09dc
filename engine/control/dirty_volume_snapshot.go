package control

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// markForSnapshots marks all services of a stack if a change concerns its snapshots: any of them may wait for one, or
// for data to go back.
func (d *Dirty) markForSnapshots(v state.View, delta state.Delta) {
	if stack, concerns := concernsSnapshots(v, delta); concerns && stack != "" {
		for _, svc := range v.ServicesOf(stack) {
			d.services[svc.Id] = true
		}
	}
}

// concernsSnapshots reports whether a change matters to the volume snapshots of a stack, and if so, of which one. The
// stack is empty for a backup of the cluster's own state.
func concernsSnapshots(v state.View, delta state.Delta) (stack string, concerns bool) {
	// After is nil for a deleted row, which matches no case.
	switch row := delta.After.(type) {
	case *api.Volume:
		before, _ := delta.Before.(*api.Volume)
		return row.Stack(), state.VolumeSnapshotOf(row) != nil || state.VolumeSnapshotOf(before) != nil
	case *api.BackupRun:
		return api.StackOfSubject(row.Subject), row.Kind == api.RunSnapshot
	case *api.Task:
		// In a rollback with data, no task of the stack starts until all outgoing ones have stopped.
		stack, _ = spec.SplitServiceID(row.ServiceId)
		hasStopped := !state.Live(row) && row.StopSince != nil
		return stack, hasStopped && state.TakesDataBack(v.Release(stack, v.Stack(stack).GetRelease()))
	case *api.Rollout:
		stack, _ = spec.SplitServiceID(row.ServiceId)
		return stack, len(row.Policy.GetSnapshot()) > 0 && row.Phase == api.PhaseRollback
	case *api.Release:
		return row.Stack, len(v.VolumeSnapshotsOf(row.Stack)) > 0 || state.TakesDataBack(row)
	}
	return "", false
}
