package dispatch

import (
	"context"
	"maps"
	"slices"

	"orch/engine/api"
	"orch/engine/state"
)

// After a host has restarted, the state still says that its tasks are ready, until the new agent has looked at them.
// The control loop must not rely on such statuses, so it is told which tasks are unreported:
//  1. While a node has no session with this leader, all of its tasks are.
//  2. After the hello of an agent that has just started, the tasks that had been started are. After the hello of an
//     agent that has only reconnected, none are.
//  3. A task stops being unreported once a new status of it is committed.

// unreported has the tasks whose statuses may be from before a restart of their host. Dispatcher.mu guards it.
type unreported struct {
	byNode     state.Unreported // the sets in it are replaced, never modified
	cachedCopy state.Unreported // a copy for the control loop; nil: there is none yet
	revision   uint64
}

// setAll makes all tasks of a node unreported, whichever they are.
func (u *unreported) setAll(node string) {
	u.beginChange()
	u.byNode[node] = nil // see state.Unreported
}

// set replaces the unreported tasks of a node.
func (u *unreported) set(node string, tasks map[string]bool) {
	u.beginChange()
	if len(tasks) == 0 {
		delete(u.byNode, node)
	} else {
		u.byNode[node] = tasks
	}
}

func (u *unreported) beginChange() {
	if u.byNode == nil {
		u.byNode = state.Unreported{}
	}
	u.cachedCopy = nil
	u.revision++
}

// get returns a copy of the unreported tasks, and a number that changes with them.
func (u *unreported) get() (state.Unreported, uint64) {
	if u.cachedCopy == nil && len(u.byNode) > 0 {
		u.cachedCopy = maps.Clone(u.byNode)
	}
	return u.cachedCopy, u.revision
}

// unreportedAfter returns the started tasks that are unreported once a node's hello is committed. An agent that has
// just started learns of its tasks from the session, and reports each one when it has observed it.
func unreportedAfter(v state.View, h *api.Hello) map[string]bool {
	tasks := map[string]bool{}
	if len(h.Running) > 0 || len(h.Resume.GetTasks()) > 0 {
		return tasks // the agent has only reconnected, and its hello covers its tasks
	}
	for _, t := range v.TasksOn(h.NodeId) {
		if state.Live(t) && t.Status.GetState() >= api.TaskState_TASK_STATE_STARTING {
			tasks[t.Id] = true
		}
	}
	return tasks
}

// takeStatusReport enqueues the statuses from a session. Their tasks count as reported once they are committed. It
// doesn't block.
func (d *Dispatcher) takeStatusReport(ctx context.Context, s *session, r *api.ReportStatus) {
	d.mu.Lock()
	select {
	case <-s.closed: // the node's next session makes up for them
	default:
		r.NodeId = s.node
		d.reports.enqueue(r)
	}
	awaited := d.unreported.byNode[s.node] // never "all" while s is the node's session: see step 2 above
	d.mu.Unlock()

	if !slices.ContainsFunc(r.Statuses, func(st *api.TaskStatus) bool { return awaited[st.TaskId] }) {
		return
	}
	go func() { // ends with the stream
		for d.reports.flush(ctx) != nil { // the batch keeps the report after a failure, and pauses before it retries
			if ctx.Err() != nil {
				return
			}
		}
		d.markReported(s, r.Statuses)
	}()
}

// markReported removes tasks from a node's unreported ones, unless the session that reported them has ended.
func (d *Dispatcher) markReported(s *session, statuses []*api.TaskStatus) {
	d.mu.Lock()
	defer d.mu.Unlock()
	awaited := d.unreported.byNode[s.node]
	if d.sessions[s.node] != s || len(awaited) == 0 {
		return
	}
	rest := maps.Clone(awaited)
	for _, st := range statuses {
		delete(rest, st.TaskId)
	}
	d.unreported.set(s.node, rest)
	d.wakeControlLoop.Set()
}
