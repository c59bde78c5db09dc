package agent

import (
	"context"
	"time"

	"orch/agent/symptom"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// watchSymptoms updates the symptoms in the node's facts until ctx ends.
func (a *Agent) watchSymptoms(ctx context.Context) {
	var w symptom.Watch
	openAt := map[string]time.Time{} // when all ports of a task were last found open, by task
	for {
		now := time.Now()
		processes := a.worker.Processes()
		sample := a.sampleTasks(ctx, processes)
		sample.Current = append(sample.Current, a.checkPorts(ctx, processes, openAt, now)...)
		a.setSymptoms(w.Next(sample, now))
		if !wake.Sleep(ctx, wake.Aligned(symptom.Interval)) {
			return
		}
	}
}

// sampleTasks collects the counters of the proxy and the kernel, and the warnings of health checks.
func (a *Agent) sampleTasks(ctx context.Context, processes map[string][]task.Processes) symptom.Sample {
	sample := symptom.Sample{Tasks: map[string]symptom.Task{}, Traffic: a.totals(ctx)}
	for id, parts := range processes {
		c := a.usage.Condition(parts)
		c.Paused = c.Paused && !a.worker.IsFrozen(id) // a pause for a backup is no symptom
		sample.Tasks[id] = symptom.Task{Condition: c, StartedAt: a.worker.StartedAt(id)}
		if s := a.warningOf(id, parts); s != nil {
			sample.Current = append(sample.Current, s)
		}
	}
	return sample
}

func (a *Agent) setSymptoms(found []*api.Symptom) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.symptoms) == 0 && len(found) == 0 {
		return // a healthy node needn't collect its facts again
	}
	a.symptoms = found
	a.factsChanged.Set()
}
