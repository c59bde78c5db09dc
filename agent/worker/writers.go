package worker

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

// The engine can't know when a task that it has given up ends, such as one on a node that was cut off. So the node
// keeps that task's successor from writing to the same data until then.

// checkOnlyWriter returns a task.Blocked if a task that was given up may write to the data of the actor's task.
func (a *actor) checkOnlyWriter(ctx context.Context) error {
	if a.w.isInner() {
		return nil // a sidecar only starts after its task has passed this check
	}
	if !slices.ContainsFunc(a.t.Spec.Mounts, isExclusive) {
		return nil
	}
	if !a.w.awaitListing(ctx, a.t.Spec.Runtime) {
		return task.Blocked("waiting until its runtime has listed the earlier tasks on this node")
	}
	writers := a.otherWriters(ctx)
	if len(writers) == 0 {
		return nil
	}
	first := slices.Min(writers) // so that the message is the same for each attempt
	return task.Blocked("waiting until task " + first + " has stopped, which may write to its data")
}

// awaitListing waits a moment for the latest sweep to find the strays of a runtime, and reports whether it has.
func (w *Worker) awaitListing(ctx context.Context, runtime string) bool {
	w.mu.Lock()
	listed := w.listed[runtime]
	w.mu.Unlock()
	if listed == nil {
		return true // no sweep has begun
	}
	select {
	case <-listed:
		return true
	case <-ctx.Done():
		return false
	case <-time.After(retryDelay):
		return false
	}
}

// otherWriters returns the ids of the tasks that were given up, but may still write to the data of the actor's task.
func (a *actor) otherWriters(ctx context.Context) []string {
	a.w.mu.Lock()
	strays := maps.Clone(a.w.strays)
	var others []*actor
	for _, other := range a.w.actors {
		if other != a && !other.forgotten && sharesData(a.t, other.t) {
			others = append(others, other)
		}
	}
	a.w.mu.Unlock()
	var writers []string
	for _, other := range others {
		if other.mayStillWrite() {
			writers = append(writers, other.t.ID)
		}
	}
	// The mounts of strays are unknown, so each one in the same stack counts until it is known to have stopped.
	for id, r := range strays {
		if !strings.HasPrefix(id, a.t.Stack+"/") {
			continue
		}
		if o, err := r.Inspect(ctx, id); err != nil || o.Phase == task.Running {
			writers = append(writers, id)
		}
	}
	return writers
}

// mayStillWrite reports whether the task is over for the engine, while it or one of its sidecars may still be running.
func (a *actor) mayStillWrite() bool {
	a.mu.Lock()
	isKnownStopped := a.isKnownStopped
	isGivenUp := a.knowledge.Removed || a.givenUp
	a.mu.Unlock()
	if !isGivenUp {
		return false // the engine knows of this task, and decides itself whether both may run
	}
	if !isKnownStopped {
		return true
	}
	return a.sidecars != nil && slices.ContainsFunc(a.sidecars.all, func(s *sidecar) bool {
		return isDeclared(s) && !hasEnded(a.sidecars.status(s))
	})
}

// isExclusive reports whether a task writes to the source of a mount, and doesn't expect other writers.
func isExclusive(m *api.Mount) bool { return m.Type != api.MountTmpfs && !m.ReadOnly && !m.Shared }

// sharesData reports whether other writes to something that t writes to exclusively.
func sharesData(t, other *task.Task) bool {
	return slices.ContainsFunc(t.Spec.Mounts, func(m *api.Mount) bool {
		return isExclusive(m) && slices.ContainsFunc(other.Spec.Mounts, func(o *api.Mount) bool {
			isSameSource := o.Type == m.Type && path.Clean(o.Source) == path.Clean(m.Source)
			isSameScope := m.Type == api.MountBind || t.Stack == other.Stack // each stack names its own volumes
			return !o.ReadOnly && isSameSource && isSameScope
		})
	})
}
