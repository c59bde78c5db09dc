package backup

import (
	"slices"
	"time"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// An operator may give a database a new volume while its own is lost, and take that back later. The history has then
// recorded the other volume in between, and a recovery must not take those spans for the lost data.

// whenDatabaseLeft returns when the database started on another volume, if it hasn't run on its own since. It returns
// zero otherwise, and if the tasks that would show it have been deleted.
func (h *history) whenDatabaseLeft() time.Time {
	row := h.db.row
	last := lastServerOn(h.v, row)
	if last == nil {
		return time.Time{}
	}
	isRow := func(d spec.Data) bool { return d.Name == row.Name() }
	for _, t := range h.v.TasksIn(last.SlotId) {
		hasStartedSince := t.Attempt > last.Attempt && t.Status.GetStartedAt() != nil
		if hasStartedSince && !slices.ContainsFunc(h.v.TaskData(t), isRow) {
			return t.Status.StartedAt.AsTime()
		}
	}
	return time.Time{}
}

// lastServerOn returns the task of a service that has written to a row until last, or nil. row may be nil.
func lastServerOn(v state.View, row *api.Volume) (last *api.Task) {
	if row == nil {
		return nil
	}
	for _, t := range v.TasksOn(row.NodeId) {
		isOfJob := t.Run != 0
		if t.Status.GetStartedAt() == nil || isOfJob || !v.Writes(t, row) {
			continue
		}
		if state.Live(t) {
			return t
		}
		if last == nil || t.Status.StateSince.AsTime().After(last.Status.StateSince.AsTime()) {
			last = t
		}
	}
	return last
}
