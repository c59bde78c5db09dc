package worker

import (
	"strconv"

	"orch/engine/api"
)

func itoa[T int | uint32](n T) string { return strconv.Itoa(int(n)) }

// localTasks returns the state of the tasks that this agent has observed itself, by id.
func (w *Worker) localTasks() map[string]LocalTask {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string]LocalTask{}
	for id, a := range w.actors {
		if t, known := a.local(); known {
			all[id] = t
		}
	}
	return all
}

// local returns the task's state; known is false until the agent has observed the task itself.
func (a *actor) local() (t LocalTask, known bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.outage.Apply(a.status)
	ready := s.Ready && s.State == api.TaskState_TASK_STATE_RUNNING
	t = LocalTask{Address: s.Address, Ready: ready, Slow: s.Slow, Namespace: a.namespace, Roles: s.Roles}
	return t, a.isOwnStatus
}
