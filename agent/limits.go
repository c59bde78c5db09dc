package agent

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"orch/agent/dataplane/sockets"
	"orch/agent/symptom"
	"orch/agent/task"
	"orch/agent/usage"
	"orch/engine/api"
)

// limitWatch follows how close the host and its tasks are to the kernel's limits.
type limitWatch struct {
	reader  usage.Limits
	levels  symptom.Limits
	samples int
	ofTasks []*api.Symptom // at the last reading
}

func (a *Agent) newLimitWatch() *limitWatch {
	return &limitWatch{reader: usage.Limits{Reader: a.usage, InNamespace: sockets.InNamespace}}
}

// sampleLimits updates the limits in the node's facts if a reading is due, and returns the symptoms of its tasks.
func (a *Agent) sampleLimits(w *limitWatch, processes map[string][]task.Processes, now time.Time) []*api.Symptom {
	w.samples++
	if w.samples%symptom.LimitSamples == 1 {
		var ofHost []*api.Limit
		w.ofTasks, ofHost = w.levels.Next(w.reader.Read(processes, now), now)
		a.setLimits(ofHost)
	}
	return w.ofTasks
}

func (a *Agent) setLimits(found []*api.Limit) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !slices.EqualFunc(a.limits, found, func(old, current *api.Limit) bool { return proto.Equal(old, current) }) {
		a.limits = found
		a.factsChanged.Set()
	}
}
