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

// StartedTask is a task or a sidecar that has been started, and that the node still has.
type StartedTask struct {
	*task.Task         // the caller must not modify it
	StackCreated int64 // as in logarchive.Task
}

// Started returns the tasks and sidecars that run, and those that have ended but aren't removed yet.
func (w *Worker) Started() (all []StartedTask) {
	if w.inner != nil {
		all = w.inner.Started()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, a := range w.actors {
		a.mu.Lock()
		if a.status.StartedAt != nil {
			all = append(all, StartedTask{a.t, a.logged.StackCreated})
		}
		a.mu.Unlock()
	}
	return all
}
