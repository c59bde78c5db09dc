package status

import (
	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/state"
	"orch/engine/state/phrase"
)

// TaskAsShown returns a task as operators should see it, given its node; either may be nil. While the node is down,
// the task is unreachable and not ready, whatever its agent last reported. It then holds no roles either.
func TaskAsShown(t *api.Task, n *api.Node) *api.Task {
	t = withHeldRoles(t, n)
	if t.GetUnreachable() && !state.Live(t) { // its row keeps the mark, but its end is known
		t = proto.CloneOf(t)
		t.Unreachable = false
	}
	if !hasStaleStatus(t, n) {
		return t
	}
	t = proto.CloneOf(t)
	t.Unreachable = true
	t.Status.Ready = false
	for _, s := range t.Status.Sidecars {
		s.Ready = false
	}
	if n.GetStatus() != api.NodeDown {
		return t // if only its Docker hangs, a task whose checks time out still gets traffic, and so stays Slow
	}
	t.Status.Slow = false
	if t.Wait == nil {
		t.Wait = &api.Wait{ReasonPhrase: phrase.AwaitsNode(n.Name), Since: n.StatusSince}
	}
	return t
}

// hasStaleStatus reports whether the status of a task on node n is only the last one known.
func hasStaleStatus(t *api.Task, n *api.Node) bool {
	if !state.Live(t) || t.Status == nil {
		return false
	}
	if t.Unreachable || n.GetStatus() == api.NodeDown {
		return true
	}
	// Its node's runtime doesn't answer. A task that hasn't started is still known not to run.
	return t.Status.UnobservedSince != nil && t.Status.State >= api.TaskState_TASK_STATE_STARTING
}

// awaitsNode reports whether a task is unreachable, and has a wait that explains it.
func awaitsNode(t *api.Task) bool { return t.Unreachable && t.Wait != nil }

// Reason returns why a task isn't ready, or "" if it is.
func Reason(t *api.Task) string {
	st := t.Status
	isHeldForOldTask := t.Hold && t.Operation == "" && state.Wanted(t) // a volume's operation holds tasks too
	switch {
	case state.Ready(t) && !awaitsNode(t):
		return ""
	case t.Wait != nil:
		return phrase.Reason(t.Wait)
	case st.GetMessage() != "" || st.GetMessagePhrase() != nil:
		return api.Failure(phrase.Worded(t))
	case isHeldForOldTask && st.GetPreparedAt() != nil:
		return "prepared, and waiting for the task before it to stop"
	}
	switch st.GetState() {
	case api.TaskState_TASK_STATE_PENDING:
		return "waiting for a node"
	case api.TaskState_TASK_STATE_ASSIGNED:
		return "waiting for its node to accept it"
	case api.TaskState_TASK_STATE_PREPARING:
		return "being prepared"
	case api.TaskState_TASK_STATE_STARTING:
		return "waiting for its first good health check"
	case api.TaskState_TASK_STATE_RUNNING:
		return "not ready"
	case api.TaskState_TASK_STATE_STOPPING:
		return "being stopped"
	}
	return ""
}

// isServing reports whether operators see a task as ready: it is healthy, and has neither drained nor been scaled away.
func isServing(t *api.Task) bool { return state.ServingLevelOf(t, nil) >= state.ServingUntilDrained }

// IsKnownToServe reports whether a task serves, and its node, which may be nil, can still confirm that.
func IsKnownToServe(t *api.Task, n *api.Node) bool { return isServing(t) && !hasStaleStatus(t, n) }
