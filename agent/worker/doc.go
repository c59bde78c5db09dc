// Package worker runs the tasks that are assigned to its node. Each task has an actor: a goroutine that compares the
// desired state with what the runtime observes, carries out the action that task.Next returns, and reports the status.
// Tasks keep running while the engine is unreachable, and are adopted after a restart of the agent.
//
// The package uses these terms:
//   - A stray is a task that a runtime has, but that isn't assigned to this node. A sweep finds and removes strays.
//   - A host fault is a failure to start that the node causes, such as a full disk. The engine may try another node.
//   - A blocked task waits for its data, and stays on this node.
//   - An outage is a time in which a runtime doesn't answer. A witness then watches the task without it.
//   - A pause is the time for which tasks are frozen for a snapshot. The gate keeps starts and stops out of it.
//   - A turn is one of a limited number of permissions to start or remove a task.
//   - A revision is one content of the files that a task reloads without a restart.
//   - A run is one start of a sidecar. Each run is a task of a second, inner worker.
//   - A row is the engine's record of a volume. A claim is what the row says about the copy that a task may use.
//   - A task on hold may be prepared, but not started yet. A drained task has no requests in flight.
//   - A console is a temporary task that runs an operator's command instead of its service's program.
//
// Worker.mu is locked before the mu of any of its actors.
package worker
