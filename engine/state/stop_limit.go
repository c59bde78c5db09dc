package state

import (
	"time"

	"orch/engine/api"
	"orch/engine/spec"
)

// stopLimitMargin allows for nodes that are slow to take a task out of rotation, and for a slow runtime.
const stopLimitMargin = 30 * time.Second

// StopLimit returns by when a task that is being stopped must have ended: after its drain and its stop_grace. Until
// then, the time that it takes counts against no other task. The result is zero if nothing waits for such a stop.
func (v View) StopLimit(t *api.Task) time.Time {
	if !Live(t) || Wanted(t) || t.StopSince == nil {
		return time.Time{}
	}
	if !hasStarted(t.Status) || IsLingering(t) {
		return time.Time{}
	}
	grace := spec.TotalStopGrace(v.Version(t.ServiceId, t.Version).GetTask())
	return DrainEnd(v, t).Add(grace + stopLimitMargin)
}
