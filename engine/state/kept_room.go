package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A task that is stopped for work on data, such as a restore, may be followed much later: its successor waits for the
// database or for a dependency. On a full cluster, a task that has been waiting for room would take its place
// meanwhile, and the service would stay down. So the ended task keeps its room for its slot.

// RoomKeeper returns the ended task that keeps room for a slot on its node, or nil. It does so until a later task of
// the slot has a node, or until it is deleted because the slot is no longer wanted.
func (v View) RoomKeeper(slot string) *api.Task {
	for _, t := range slices.Backward(v.TasksIn(slot)) {
		isAbandonedStandby := IsStandby(t) && !Live(t)
		if t.NodeId == "" || isAbandonedStandby {
			continue
		}
		if HasEndedForData(t) && !v.hasDataLeft(t) {
			return t
		}
		return nil
	}
	return nil
}

// HasEndedForData reports whether a service's task has ended because it was stopped for work on data.
func HasEndedForData(t *api.Task) bool {
	isOfJob := t.Run != 0
	return !Live(t) && !isOfJob && phrase.IsStopForData(t.StopReasonPhrase)
}

// hasDataLeft reports whether a volume of a task is no longer on its node, so that its successor has to run elsewhere.
func (v View) hasDataLeft(t *api.Task) bool {
	stack := v.Service(t.ServiceId).GetStack()
	for _, d := range v.TaskData(t) {
		id := api.VolumeID(stack, d.Name)
		if v.CopyOn(id, t.NodeId) == nil && len(v.Copies(id)) > 0 {
			return true
		}
	}
	return false
}
