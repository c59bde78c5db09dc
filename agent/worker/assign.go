package worker

import (
	"maps"

	"orch/engine/api"
)

// Assign applies the engine's assignments: all of them if m.Full, else the changes.
func (w *Worker) Assign(m *api.Assignments) {
	w.mu.Lock()
	defer w.mu.Unlock()
	listed := map[string]bool{}
	for _, as := range m.Tasks {
		listed[as.TaskId] = true
		w.assignTask(as)
	}
	for _, id := range m.Removed {
		delete(w.successors, id)
		if a := w.actors[id]; a != nil {
			a.remove()
		}
	}
	if m.Full {
		maps.DeleteFunc(w.successors, func(id string, _ *api.Assignment) bool { return !listed[id] })
		for id, a := range w.actors {
			if !listed[id] {
				a.remove()
			}
			// The engine of a new session needs every status.
			w.changed[id] = true
		}
		w.reports.Set()
		w.isSynced = true
		w.sweep(listed)
	}
	w.localChanges.Set()
}

// assignTask applies the assignment of one task; w.mu is held.
func (w *Worker) assignTask(as *api.Assignment) {
	a := w.actors[as.TaskId]
	switch {
	case a != nil && a.created.Equal(as.CreatedAt.AsTime()):
		a.assign(as)
	case as.Spec == nil: // only a task's first assignment has to carry its spec
		w.changeWaiting(as)
	case a != nil: // its slot was removed and created again, so the new task has to wait for the id
		a.remove()
		a.hurry()
		w.successors[as.TaskId] = as
	default:
		w.add(as)
	}
}

// changeWaiting applies a change to a task that has no actor yet, as an earlier one still has its id; w.mu is held.
func (w *Worker) changeWaiting(as *api.Assignment) {
	waiting := w.successors[as.TaskId]
	if waiting == nil {
		w.Logger.Error("the engine changed a task that this agent does not have", "task", as.TaskId)
		return
	}
	waiting.Desired = max(waiting.Desired, as.Desired)
	waiting.Drained = as.Drained
	waiting.Hold = waiting.Hold && as.Hold
	if hasEnded(as.Status) { // LOST: the engine has given up the task, so it must not start
		waiting.Status = as.Status
	}
}

// add creates the actor of a new task; w.mu is held.
func (w *Worker) add(as *api.Assignment) {
	a := w.newActor(as)
	w.actors[as.TaskId] = a
	w.launch(a)
}
