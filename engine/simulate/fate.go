package simulate

import (
	"time"

	"orch/engine/api"
	"orch/internal/span"
)

// Fate is how a task behaves. With the zero value it is ready at once and stays so. World.Fate
// gives each task its own, Break applies to images.
type Fate struct {
	Start              time.Duration  // from its start until it is ready
	NeverReady         bool           // it starts, but is never ready
	UnhealthyAfter     *time.Duration // how long after it was ready it becomes unhealthy
	Crash              *time.Duration // how long after it was ready it exits with code 1
	CrashesBeforeReady bool           // Crash happens at once, before it is ready
	Output             string         // what it prints when its image is broken; see Break
	Response                          // to requests, if the Play has a load for its service
}

func (w *World) fate(t *api.Task) Fate {
	if w.Fate == nil || t == nil {
		return Fate{}
	}
	return w.Fate(t)
}

// Users' tests compare these messages, so they keep their wording when the agent's changes.
const (
	crashedMessage   = "exited with code 1"
	startingMessage  = "waits for its first good health check"
	unhealthyMessage = "not ready: its health check fails"
)

// due returns when a task's fate changes its status next after now, or zero.
func (f Fate) due(st *api.TaskStatus, now time.Time) (at time.Time) {
	consider := func(change time.Time) {
		if change.After(now) { // a task that has turned unhealthy may still have its crash ahead
			at = span.Earlier(at, change)
		}
	}
	switch {
	case st.State == api.TaskState_TASK_STATE_STARTING && st.StartedAt != nil:
		if f.Start > 0 && !f.NeverReady {
			consider(st.StartedAt.AsTime().Add(f.Start))
		}
	case st.State == api.TaskState_TASK_STATE_RUNNING && st.ReadySince != nil:
		for _, d := range []*time.Duration{f.Crash, f.UnhealthyAfter} {
			if d != nil {
				consider(st.ReadySince.AsTime().Add(*d))
			}
		}
	}
	return at
}
