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
	if why := a.otherWriter(ctx); why != "" {
		return why
	}
	return nil
}

// otherWriter returns why the actor's task can't be the only writer of its data yet, or "".
func (a *actor) otherWriter(ctx context.Context) task.Blocked {
	const unlisted = "waiting until its runtime has listed the earlier tasks on this node"
	a.w.mu.Lock()
	listed := a.w.listed[a.t.Spec.Runtime]
	a.w.mu.Unlock()
	if listed != nil {
		select {
		case <-listed:
		case <-ctx.Done():
			return unlisted
		case <-time.After(retryDelay):
			return unlisted
		}
	}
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
		if other.lingers() {
			writers = append(writers, other.t.ID)
		}
	}
	for id, r := range strays { // their mounts are unknown
		if strings.HasPrefix(id, a.t.Stack+"/") {
			if o, err := r.Inspect(ctx, id); err != nil || o.Phase == task.Running {
				writers = append(writers, id)
			}
		}
	}
	if len(writers) == 0 {
		return ""
	}
	return task.Blocked("waiting until task " + slices.Min(writers) + " has stopped, which may write to its data")
}

// lingers reports whether the task is over for the engine, while it or one of its sidecars may still be running.
func (a *actor) lingers() bool {
	a.mu.Lock()
	idle, over := a.idle, a.knowledge.Removed || a.givenUp
	a.mu.Unlock()
	if !over {
		return false
	}
	if !idle {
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
