package control

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// volumeSnapshots marks all services of a stack if a change concerns its snapshots: any of them may wait for one, or
// for data to go back.
func (d *Dirty) volumeSnapshots(v state.View, delta state.Delta) {
	stack := ""
	switch r := delta.After.(type) {
	case *api.Volume:
		was, _ := delta.Before.(*api.Volume)
		if state.VolumeSnapshotOf(r) != nil || state.VolumeSnapshotOf(was) != nil {
			stack = r.Stack()
		}
	case *api.BackupRun:
		if r.Kind == api.RunSnapshot {
			stack = api.StackOfSubject(r.Subject)
		}
	case *api.Task:
		if name, _ := spec.SplitServiceID(r.ServiceId); !state.Live(r) && r.StopSince != nil &&
			state.TakesDataBack(v.Release(name, v.Stack(name).GetRelease())) {
			stack = name
		}
	case *api.Rollout:
		if len(r.Policy.GetSnapshot()) > 0 && r.Phase == api.PhaseRollback {
			stack, _ = spec.SplitServiceID(r.ServiceId)
		}
	case *api.Release:
		if len(v.VolumeSnapshotsOf(r.Stack)) > 0 || state.TakesDataBack(r) {
			stack = r.Stack
		}
	}
	if stack != "" {
		for _, svc := range v.ServicesOf(stack) {
			d.services[svc.Id] = true
		}
	}
}
