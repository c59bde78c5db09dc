package state

import (
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
)

// An operator may give a database a new volume while its own is lost, and take that back later. Its history has then
// recorded the other volume in between, and a recovery must not take those spans for the lost data. The tasks that show
// this are soon deleted, so the row keeps the time (Volume.LeftAt).

// recordsLeftVolumes is the command set since which rows have LeftAt.
const recordsLeftVolumes = 14

// noteVolumesLeft sets or clears LeftAt of a stack's volumes if a change starts a task. old is nil for a new task.
func (w *writer) noteVolumesLeft(old, t *api.Task) {
	starts := old != nil && hasStarted(t.Status) && !hasStarted(old.Status)
	if w.set < recordsLeftVolumes || !starts {
		return
	}
	// A history only records the first slot of a service. Looking at the others would cost a pass over the stack's
	// volumes for each replica.
	isOfFirstSlot := t.Run == 0 && t.SlotId == SlotID(t.ServiceId, "1")
	data := w.TaskData(t)
	if !isOfFirstSlot || len(data) == 0 {
		return
	}
	for _, row := range w.VolumesOf(w.Service(t.ServiceId).Stack) {
		if row.InTrash() {
			continue
		}
		isMounted := slices.ContainsFunc(data, func(d spec.Data) bool { return d.Name == row.Name() })
		isLeft := !isMounted && row.Exists && slices.Contains(row.Slots, t.SlotId)
		switch {
		case row.LeftAt == nil && isLeft:
			w.updateVolume(row, func(row *api.Volume) { row.LeftAt = w.now })
		case row.LeftAt != nil && w.Writes(t, row):
			w.updateVolume(row, func(row *api.Volume) { row.LeftAt = nil })
		}
	}
}
