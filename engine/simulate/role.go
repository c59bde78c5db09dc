package simulate

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// A role is something that a task's own program decides, such as being a database's primary. Real agents detect it
// with a check, so the simulator has to make up the election. A single role stays with its task for as long as that
// runs and can be reached, and then goes to the first such task. Any other role goes to all tasks, because the playbook
// doesn't say which ones would have it.

// elect reports the roles of the tasks that have gained or lost one, in the services whose tasks have changed.
func (w *World) elect() (worked bool, err error) {
	v := w.State.View()
	var reports []*api.ReportStatus
	for _, id := range sortedKeys(w.needsElection) {
		delete(w.needsElection, id)
		if len(v.Service(id).GetRoles()) == 0 {
			continue
		}
		tasks := w.candidates(v, id)
		for _, t := range tasks {
			roles := w.rolesOf(v, t, tasks)
			if slices.Equal(roles, t.Status.Roles) {
				continue
			}
			st := proto.CloneOf(t.Status)
			st.TaskId, st.Roles = t.Id, roles
			if actual := w.agents[t.NodeId].actual[t.Id]; actual != nil {
				actual.Roles = roles // or the agent's next report would undo the change
			}
			reports = append(reports, &api.ReportStatus{NodeId: t.NodeId, Statuses: []*api.TaskStatus{st}})
		}
	}
	if len(reports) == 0 {
		return false, nil
	}
	return true, w.commitReports(reports...)
}

// roleKey identifies a role of a service.
type roleKey struct{ service, role string }

// candidates returns the tasks of a service that take part in an election: they can be reached, are wanted and run.
func (w *World) candidates(v state.View, service string) (tasks []*api.Task) {
	for _, t := range v.TasksOf(service) {
		a := w.agents[t.NodeId]
		isReachable := a != nil && !a.isDisconnected
		if isReachable && state.Wanted(t) && t.Status.GetState() == api.TaskState_TASK_STATE_RUNNING {
			tasks = append(tasks, t)
		}
	}
	return tasks
}

// rolesOf returns the roles that t, one of the running tasks of its service, should have.
func (w *World) rolesOf(v state.View, t *api.Task, running []*api.Task) (roles []string) {
	for _, r := range v.Version(t.ServiceId, t.Version).GetTask().GetRoles() {
		has := !r.Single || elected(v, r.Name, running) == t
		if slots, isFixed := w.fixedRoles[roleKey{t.ServiceId, r.Name}]; isFixed {
			has = slices.Contains(slots, t.SlotId)
		}
		if has {
			roles = append(roles, r.Name)
		}
	}
	return roles
}

// elected returns the running task that should have a single role: the one that gained it last, or else the first one
// whose version declares it. It returns nil if none does.
func elected(v state.View, role string, running []*api.Task) (found *api.Task) {
	for _, t := range running {
		declared := spec.FindRole(v.Version(t.ServiceId, t.Version).GetTask(), role)
		// RoleSince is the index of the entry that first reported the role, or 0 for a task without it.
		if declared != nil && (found == nil || t.RoleSince[role] > found.RoleSince[role]) {
			found = t
		}
	}
	return found
}

// SetRole gives a role of a service to the tasks in these slots and no others, until ElectRole.
func (w *World) SetRole(service, role string, slots ...string) {
	w.fixedRoles[roleKey{service, role}], w.needsElection[service] = slots, true
}

// ElectRole ends a SetRole.
func (w *World) ElectRole(service, role string) {
	delete(w.fixedRoles, roleKey{service, role})
	w.needsElection[service] = true
}
