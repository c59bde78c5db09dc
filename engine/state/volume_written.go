package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// Which tasks write to a copy of a volume, and what Apply records about that in its row.

// MayWrite reports whether the tasks of a service's version may write to some copy of a row's volume.
func (v View) MayWrite(svc *api.Service, version string, row *api.Volume) bool {
	return svc.Stack == row.Stack() && slices.ContainsFunc(v.DataOf(svc.Id, version), func(d spec.Data) bool {
		return d.Writes && spec.MayName(d.Name, row.Name())
	})
}

// Writes reports whether a task may write to the current copy of a row's volume on the row's node, also as the external
// volume of another stack.
func (v View) Writes(t *api.Task, row *api.Volume) bool {
	if t.NodeId != row.NodeId {
		return false
	}
	stack, _ := spec.SplitServiceID(t.ServiceId)
	return slices.ContainsFunc(v.TaskData(t), func(d spec.Data) bool {
		if d.Kind == api.VolumeExternal {
			// An external volume goes by its name on the node, which includes the generation.
			return d.Writes && d.Name == api.VolumeName(row.Id, v.CopyOn(row.Id, row.NodeId).GetGeneration())
		}
		return d.Writes && api.VolumeID(stack, d.Name) == row.Id
	})
}

// Writer returns a task that may be writing to the current copy of a row's volume on the row's node, or nil.
func (v View) Writer(row *api.Volume) *api.Task {
	for _, t := range v.TasksOn(row.NodeId) {
		if MayRun(t) && v.Writes(t, row) {
			return t
		}
	}
	return nil
}

// HasStartedWriter reports whether a task that may write to a row has started, and hasn't ended.
func (v View) HasStartedWriter(row *api.Volume) bool {
	return slices.ContainsFunc(v.TasksOn(row.NodeId), func(t *api.Task) bool {
		return Live(t) && hasStarted(t.Status) && v.Writes(t, row)
	})
}

// noteVolumeUse records what the start or the end of a task shows about its volumes. old is nil for a new task.
//   - A start shows that they exist, which older agents report in no other way.
//   - A copy that its node has reported as empty may have data once a writer has run. It is marked as Written, and the
//     row's new epoch makes the node look again. That is repeated when the writer ends.
func (w *writer) noteVolumeUse(old, t *api.Task) {
	if w.set < RecordsVolumes || old == nil {
		return
	}
	starts := hasStarted(t.Status) && !hasStarted(old.Status)
	ends := w.set >= KnowsWriters && endsAfterRunning(old, t)
	if !starts && !ends {
		return
	}
	for _, d := range w.TaskData(t) {
		id := api.VolumeID(w.Service(t.ServiceId).Stack, d.Name)
		row := w.CopyOn(id, t.NodeId)
		if row == nil || row.Generation != t.Generations[id] {
			continue // the task doesn't mount the node's current copy
		}
		if d.Indirect {
			continue // it is another service's folder, and the task only mounts a path inside it or around it
		}
		// A row that is already Written gets a new epoch too, since the node may have looked before this task wrote.
		mayLookEmpty := row.Empty || row.Written
		outdatesReport := w.set >= KnowsWriters && d.Writes && mayLookEmpty
		createsVolume := starts && !row.Exists // even if the task only reads it, the image may fill it
		if createsVolume || outdatesReport {
			w.markUsed(row)
		}
	}
}

// markUsed records that a copy exists on its node, and may have data whatever the node has last reported (Empty).
// Package engine/volume clears Written when a later report allows that.
func (w *writer) markUsed(old *api.Volume) {
	w.updateVolume(old, func(row *api.Volume) {
		row.Exists = true
		if w.set >= KnowsWriters {
			row.Written = true
		}
	})
}

// endsAfterRunning reports whether a change ends a task that had started, or may have.
func endsAfterRunning(old, t *api.Task) bool {
	if !MayRun(old) || Live(t) {
		return false
	}
	isLost := t.Status.GetState() == api.TaskState_TASK_STATE_LOST // it may have started unnoticed
	return hasStarted(old.Status) || isLost
}
