package history

import (
	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// memoryLimits returns the memory limit of a task in each version of a service that a kept release declares. Nodes
// don't record limits, but a limit is part of a version.
func memoryLimits(v state.View, svc *api.Service) map[string]uint64 {
	limits := map[string]uint64{}
	for _, r := range v.Releases(svc.Stack) {
		if task := spec.Find(r.Spec.GetServices(), svc.Name).GetTask(); task != nil {
			limits[spec.Version(task)] = spec.MemoryLimit(task)
		}
	}
	return limits
}

// commonLimit is the memory limit that all tasks of a step have had. The zero value has seen no task.
type commonLimit struct {
	bytes    uint64 // 0: there is none
	hasTasks bool
}

// add adds tasks with a limit, which is 0 if they have none or if it isn't known.
func (l *commonLimit) add(limit uint64) {
	if l.hasTasks && limit != l.bytes {
		// The step's peak may come from either kind of task, so neither limit can be compared with it.
		l.bytes = 0
		return
	}
	l.bytes = limit
	l.hasTasks = true
}
