package spec

import (
	"time"

	"orch/engine/api"
)

// TotalStopGrace returns how long a task may take to end after its stop signal. Its program and each of its sidecars
// may use up their stop_grace.
func TotalStopGrace(t *api.TaskSpec) time.Duration {
	total := t.GetStopGrace().AsDuration()
	for _, sidecar := range t.GetSidecars() {
		total += sidecar.Task.GetStopGrace().AsDuration()
	}
	return total
}
