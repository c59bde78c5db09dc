package worker

import (
	"orch/agent/task"
	"orch/engine/api"
)

// Running returns the tasks and sidecars whose programs run, as far as is known. The caller must not modify them.
func (w *Worker) Running() (all []*task.Task) {
	if w.inner != nil {
		all = w.inner.Running()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		a.mu.Lock()
		if a.status.State >= api.TaskState_TASK_STATE_STARTING && !hasEnded(a.status) {
			all = append(all, a.t)
		}
		a.mu.Unlock()
	}
	return all
}
