package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Whether the rows of its volumes let a task start.
//
// A row records one copy of a volume on one node. When a task gets its node, it is bound to the generation that each of
// its volumes has there. A move or a restore only changes the rows, and this file tells which tasks no longer fit them.
//
// For example, db.1#1 runs on generation 0 on node a. A move to node b prepares the successor db.1#2, bound to
// generation 1, and holds it. In the steps stop and last_pass, no task may run (HaltingVolume). The commit changes the
// row to b and generation 1. From then on #2 may start (mayStart), and a task on a would have a MismatchedVolume.

// MismatchedVolume returns the id of a volume whose current data is not what a task has on its node, or "". Such a
// task must not run: the data has moved, or was replaced or given up.
func (v View) MismatchedVolume(t *api.Task) string {
	if t.NodeId == "" {
		return ""
	}
	data := v.TaskData(t)
	if len(data) == 0 || !v.Cluster().GetVolumesRecorded() { // an upgraded cluster has no rows at first
		return ""
	}
	svc := v.Service(t.ServiceId)
	for _, d := range data {
		if id := api.VolumeID(svc.Stack, d.Name); !v.hasCurrentData(t, svc, id) {
			return id
		}
	}
	return ""
}

// hasCurrentData reports whether the node and the generation that a task is bound to have its data of a volume.
func (v View) hasCurrentData(t *api.Task, svc *api.Service, volume string) bool {
	local := v.CopyOn(volume, t.NodeId)
	generation := t.Generations[volume] // 0 if it isn't listed, which also matches a volume without a row
	if local.GetGeneration() != generation {
		return false // the data on its node has been replaced, or has left
	}
	isGlobal := svc.Spec.GetMode() == api.ModeGlobal // its tasks use whichever copy is on their node
	// Rows list a twin under its own id, so it needs no special case.
	if local != nil && (isGlobal || slices.Contains(local.Slots, t.SlotId)) {
		return true
	}
	// No row on the node names the task's slot, as for a new volume. The task may run unless a row shows that its data
	// is in the trash or elsewhere.
	for _, row := range v.Copies(volume) {
		wouldMount := local == nil && row.NodeId == t.NodeId && row.Generation == generation
		if row.InTrash() && wouldMount {
			return false // generation 0 has gone to the trash, which the first test can't tell from a new volume
		}
		if !row.InTrash() && !isGlobal && slices.Contains(row.Slots, t.SlotId) {
			return false // the slot's data is on another node
		}
	}
	return true
}

// HaltingVolume returns a row that a task mounts on its node, and whose operation lets no task run on it now; or nil.
func (v View) HaltingVolume(t *api.Task) *api.Volume {
	stack, _ := spec.SplitServiceID(t.ServiceId)
	for _, d := range v.TaskData(t) {
		if row := v.CopyOn(api.VolumeID(stack, d.Name), t.NodeId); row.GetOperation().Halts() {
			return row
		}
	}
	return nil
}

// mayStart reports whether a task may have its node without being held. Apply checks this at every start, because the
// control loop may have planned before a change of the rows or of other tasks. A task without a node passes, and is
// checked again by mayPlace.
func (w *writer) mayStart(t *api.Task) bool {
	if w.set < RecordsVolumes || t.NodeId == "" {
		return true
	}
	if isPreparedSuccessor(t) { // it waits for the commit of its operation
		op := w.LastOperationRow(t.SlotId).GetOperation()
		if op.GetId() != t.Operation || !op.Committed() {
			return false
		}
	}
	// An operator may need a console to find out why the database doesn't start.
	if t.Console == nil && w.PauseOf(w.Service(t.ServiceId)).Row != nil {
		return false
	}
	if w.set >= KnowsWriters && w.OtherWriter(t, t.NodeId) != nil {
		return false
	}
	return w.MismatchedVolume(t) == "" && w.HaltingVolume(t) == nil
}

// mayPlace reports whether a task without a node may get the node that a change assigns.
func (w *writer) mayPlace(t *api.Task, c *api.TaskChange) bool {
	if t.Hold || setsHold(c) {
		return true // it is checked when its hold is cleared
	}
	placed := shallowTask(t)
	placed.NodeId, placed.Generations = c.NodeId, c.Generations
	return w.mayStart(placed)
}

// isOutdatedByOperation reports whether a new task was planned for an earlier step of its slot's operation. Creating
// the container of a late successor could write to a volume that is being copied, and a late restart would run beside
// the successor. Apply drops such a task without refusing the entry.
func (w *writer) isOutdatedByOperation(t *api.Task) bool {
	if w.set < RecordsVolumes {
		return false
	}
	row := w.LastOperationRow(t.SlotId)
	if isPreparedSuccessor(t) {
		// A successor may only be created while its own operation is in the step that prepares successors.
		return !row.Busy() || row.Operation.Id != t.Operation || row.Operation.Step != api.VolumePrepare
	}
	// Only a job's tasks have a Run. They may be created, and then wait for a node until the operation lets tasks run.
	return row.GetOperation().Halts() && t.Run == 0
}
