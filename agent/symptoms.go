package agent

import (
	"context"
	"time"

	"orch/agent/symptom"
	"orch/agent/task"
	"orch/agent/usage"
	"orch/engine/api"
	"orch/internal/wake"
)

// watchSymptoms updates the symptoms in the node's facts until ctx ends.
func (a *Agent) watchSymptoms(ctx context.Context) {
	var w symptom.Watch
	openAt := map[string]time.Time{} // when all ports of a task were last found open, by task
	conditions := usage.Conditions{Reader: a.usage}
	limits := a.newLimitWatch()
	for {
		now := time.Now()
		processes := a.worker.Processes()
		sample := a.sampleTasks(ctx, processes, conditions.Read(processes))
		sample.Current = append(sample.Current, a.checkPorts(ctx, processes, openAt, now)...)
		sample.Current = append(sample.Current, a.sampleLimits(limits, processes, now)...)
		a.setSymptoms(w.Next(sample, now))
		if !wake.Sleep(ctx, wake.Aligned(symptom.Interval)) {
			return
		}
	}
}

// sampleTasks collects the counters of the proxy and the kernel, and the warnings of health checks.
func (a *Agent) sampleTasks(
	ctx context.Context, processes map[string][]task.Processes, conditions map[string]usage.Condition,
) symptom.Sample {
	sample := symptom.Sample{
		Tasks: map[string]symptom.Task{}, Traffic: a.totals(ctx), Addresses: a.plane.PublicAddresses(),
	}
	for id, parts := range processes {
		c := conditions[id]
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
