package clusterapi

import (
	"cmp"
	"fmt"
	"strings"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// logSubject returns the id of the stack, service, slot or task that a request names.
func logSubject(m *api.LogsRequest) string {
	if m.Task != "" {
		return m.Task
	}
	return strings.TrimSuffix(spec.ServiceID(m.Stack, m.Service), "/") // without a service, this leaves the stack
}

// namesSlot reports whether a request is for a slot. The field Service then has its name, such as web.1.
func namesSlot(m *api.LogsRequest) bool { return m.Task == "" && strings.Contains(m.Service, ".") }

// namesRun reports whether a request selects a run of a job by its number. Otherwise a job stands for its newest run.
func namesRun(m *api.LogsRequest) bool { return m.Run > 0 }

// checkLogSubject returns an error if the state doesn't have what a request names.
func checkLogSubject(v state.View, m *api.LogsRequest) error {
	// This comes first, because "the service is asleep" helps more than "there is no such task".
	if err := checkLogsOfSleeper(v, m); err != nil {
		return err
	}
	switch id := logSubject(m); {
	case m.Access && (m.Task != "" || v.Slot(id) != nil):
		return invalid("access logs belong to a stack or a service; each line names the task that responded")
	case m.Task != "":
		if v.Task(id) == nil {
			return notFound(v, "task", id)
		}
	case v.Stack(m.Stack) == nil:
		return notFound(v, "stack", m.Stack)
	case m.Service != "" && v.Service(id) == nil && v.Slot(id) == nil:
		service, _, _ := strings.Cut(id, ".")
		if v.Service(service) == nil {
			return notFound(v, "service", service)
		}
		return connect.NewError(connect.CodeNotFound,
			fmt.Errorf("there is no slot %q; `orch ps %s` lists them", id, service))
	}
	return nil
}

// checkLogsOfSleeper returns an error if a request is for tasks that are gone because their service is asleep.
func checkLogsOfSleeper(v state.View, m *api.LogsRequest) error {
	if m.Task != "" {
		if v.Task(m.Task) == nil {
			return checkAwake(v, m.Task)
		}
		return nil
	}
	if m.Access {
		return nil // access logs don't come from tasks
	}
	id := spec.ServiceID(m.Stack, m.Service) // of a service or a slot
	if m.Follow && (v.Service(id) != nil || v.Slot(id) != nil) {
		return nil // the request waits for the next tasks
	}
	// A service that has scaled to zero may still have rows of ended tasks, whose logs can be read.
	if len(v.TasksOf(id)) > 0 || len(v.TasksIn(id)) > 0 {
		return nil
	}
	return checkAwake(v, id)
}

// subjectTasks returns the tasks in the state that a request selects.
func subjectTasks(v state.View, m *api.LogsRequest) []*api.Task {
	if m.Task != "" {
		if t := v.Task(m.Task); t != nil {
			return []*api.Task{t}
		}
		return nil
	}
	if namesSlot(m) {
		return v.TasksIn(logSubject(m))
	}
	var all []*api.Task
	for _, svc := range v.ServicesOf(m.Stack) {
		if m.Service == "" || svc.Name == m.Service {
			all = append(all, v.TasksOf(svc.Id)...)
		}
	}
	// A job stands for one of its runs: the requested one, or else the newest.
	job := v.Service(spec.ServiceID(m.Stack, m.Service))
	if m.Service != "" && job.GetSpec().GetMode() == api.ModeJob {
		run := cmp.Or(m.Run, newestRun(job, all))
		all = filter(all, func(t *api.Task) bool { return t.Run == run })
	}
	return all
}

// newestRun returns the number of the job's run in progress, or else of the last one that had tasks.
func newestRun(job *api.Service, tasks []*api.Task) (number uint64) {
	if run := state.ActiveRun(job); run != nil {
		return run.Number
	}
	for _, t := range tasks {
		number = max(number, t.Run)
	}
	return number
}

// jobOf returns the job that a request names, or nil.
func jobOf(v state.View, m *api.LogsRequest) *api.Service {
	if svc := v.Service(logSubject(m)); svc.GetSpec().GetMode() == api.ModeJob {
		return svc
	}
	return nil
}
