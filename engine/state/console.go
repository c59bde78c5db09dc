package state

import (
	"orch/engine/api"
	"orch/engine/state/phrase"
)

// A console is a task whose id doesn't start with a slot's. So TasksOf and TasksIn omit it, which hides it from code
// that manages or reports on a service. TasksOn includes it. Package engine/control/console manages consoles.

// ConsoleSuffix follows the id of a service in the ids of its consoles.
const ConsoleSuffix = "+console"

// ConsoleID returns the id of a console's task: "shop/web+console#4711".
func ConsoleID(service string, number uint64) string { return TaskID(service+ConsoleSuffix, number) }

// Consoles returns the tasks of all consoles.
func (v View) Consoles() []*api.Task { return find[*api.Task](v, consoleTasks, marked) }

// ConsolesOf returns the tasks of a service's consoles.
func (v View) ConsolesOf(service string) []*api.Task {
	return list[*api.Task](v, taskTable, service+ConsoleSuffix+"#")
}

// IsReplica reports whether a task is live and counts for its service, which a console doesn't.
func IsReplica(t *api.Task) bool { return Live(t) && t.Console == nil }

func (w *writer) startConsole(c *api.StartConsole) error {
	svc := w.Service(c.GetServiceId())
	if svc == nil || svc.Removed {
		return refuse(NotFound, "no service %q", c.GetServiceId())
	}
	id := ConsoleID(svc.Id, c.Number)
	t := &api.Task{
		Id: id, ServiceId: svc.Id, SlotId: c.SlotId, Version: "console-" + itoa(c.Number), NodeId: c.NodeId,
		Desired: api.TaskDesired_TASK_DESIRED_RUN, CreatedAt: w.now, Generations: c.Generations,
		Status:  &api.TaskStatus{TaskId: id, State: api.TaskState_TASK_STATE_ASSIGNED, StateSince: w.now},
		Console: &api.TaskConsole{Operator: c.Operator},
	}
	if c.Task == nil {
		return refuse(Invalid, "a console needs a task")
	}
	// The version comes first, because mayStart and allocateTaskAddresses read it.
	w.put(versionTable, &api.Version{Id: versionOf(t), ServiceId: svc.Id, Hash: t.Version, Task: c.Task})
	// Its number may have been taken, its node removed, or its volumes moved since the command was made.
	if w.Task(id) != nil || w.Node(t.NodeId) == nil || !w.mayStart(t) {
		return refuse(Stale, "the cluster has changed while the console was being opened: try again")
	}
	if full := w.allocateTaskAddresses(t); full != nil {
		return refuse(InUse, "cannot open a console: %s", phrase.Text(full))
	}
	w.putTask(nil, t)
	return nil
}

// deleteConsoleVersion deletes the version of a deleted task, if that was a console.
func (w *writer) deleteConsoleVersion(t *api.Task) {
	if t.Console != nil {
		w.delete(versionTable, w.Version(t.ServiceId, t.Version))
	}
}
