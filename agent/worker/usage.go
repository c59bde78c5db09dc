package worker

import (
	"cmp"
	"time"

	"orch/agent/health"
	"orch/agent/task"
	"orch/engine/api"
)

// Processes returns the processes of the running tasks, by task id, with those of their sidecars.
func (w *Worker) Processes() map[string][]task.Processes {
	all := map[string][]task.Processes{}
	if w.inner != nil {
		for id, sidecar := range w.inner.Processes() {
			all[task.MainID(id)] = append(all[task.MainID(id)], sidecar...)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, a := range w.actors {
		a.mu.Lock()
		if a.processes.PID > 0 && a.outage.Unobserved.IsZero() && a.status.State < api.TaskState_TASK_STATE_COMPLETE {
			all[id] = append(all[id], a.processes)
		}
		a.mu.Unlock()
	}
	return all
}

// StartedAt returns when a task was started, or a time long ago if that isn't known.
func (w *Worker) StartedAt(id string) time.Time {
	s, _ := w.status(id)
	return s.GetStartedAt().AsTime()
}

// Warning returns what the checks of a task warn of, without the values of secrets.
func (w *Worker) Warning(id string) health.Warning {
	w.mu.Lock()
	defer w.mu.Unlock()
	a := w.actors[id]
	if a == nil {
		return health.Warning{}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	warning := cmp.Or(a.warnings[readinessCheck], a.warnings[livenessCheck])
	return health.Warning{Text: a.secrets.Conceal(warning.Text), Advice: a.secrets.Conceal(warning.Advice)}
}

func (a *actor) setWarning(check checkKind, h Health) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnings[check] = h.Warning
}
