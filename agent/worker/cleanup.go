package worker

import (
	"fmt"
	"slices"

	"orch/engine/api"
)

// Cleanup returns what the node still has to remove. It returns an error if that needs a runtime that is unusable, so
// that nobody waits for it.
func (w *Worker) Cleanup(query *api.CleanupQuery) (*api.NodeCleanup, error) {
	isKept := map[string]bool{}
	for _, id := range query.KeptTasks {
		isKept[id] = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	out := &api.NodeCleanup{}
	for id, a := range w.actors {
		if isKept[id] {
			continue
		}
		if outage := w.outages[a.t.Spec.GetRuntime()].GetError(); outage != "" {
			return nil, fmt.Errorf("cannot remove task %s: %s", id, outage)
		}
		out.Tasks = append(out.Tasks, id)
	}
	slices.Sort(out.Tasks)
	// Only Docker has networks. If it hangs, which may be the reason for a reboot, so does the search for them.
	if w.outages[api.RuntimeDocker].GetError() == "" {
		out.Networks = !w.hasPruned()
	}
	return out, nil
}

// hasPruned reports whether the worker has swept at least once, and no sweep or prune is in progress; w.mu is held.
func (w *Worker) hasPruned() bool { return len(w.listed) > 0 && w.pruning == 0 }
