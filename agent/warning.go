package agent

import (
	"orch/agent/symptom"
	"orch/agent/task"
	"orch/engine/api"
)

// warningOf returns the warning about a task, or nil. A failed disk comes first: a program such as Redis keeps passing
// its check on one, and it probably explains whatever the check warns of.
func (a *Agent) warningOf(id string, parts []task.Processes) *api.Symptom {
	s := symptom.OfTask(api.SymptomWarning, id)
	if path := a.usage.FailedMount(parts); path != "" {
		s.Text = "the disk of its mount " + path + " is read-only, so it can't save data there"
		s.Advice = "look for disk errors with `dmesg` on its host; repair the disk, and then restart the service"
		return s
	}
	warning := a.worker.Warning(id)
	if warning.Text == "" {
		return nil
	}
	s.Text = warning.Text
	s.Advice = warning.Advice
	return s
}
