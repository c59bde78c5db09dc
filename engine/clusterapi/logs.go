package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// Logs sends the log lines of a stack, a service, a job's newest run, a slot or a task, or the access logs of a stack
// or a service, sorted by time. It includes removed tasks whose logs the nodes have archived, and with `follow`, tasks
// that are created later.
func (s *Server) Logs(
	ctx context.Context, r *connect.Request[api.LogsRequest], out *connect.ServerStream[api.LogBatch],
) error {
	v, m := s.Store.View(), r.Msg
	if err := checkFilter(m); err != nil {
		return connect.NewError(connect.CodeInvalidArgument, err)
	}
	onlyNode := ""
	if m.Node != "" {
		n, err := findNode(v, m.Node)
		if err != nil {
			return err
		}
		onlyNode = n.Id
	}
	if m.Access {
		if err := checkLogSubject(v, m); err != nil {
			return err
		}
		return s.accessLogs(ctx, m, onlyNode, out.Send)
	}
	return s.taskLogs(ctx, v, m, onlyNode, out.Send)
}

// taskLogs sends the logs of a request's tasks, from the node with the id onlyNode, or from all.
func (s *Server) taskLogs(
	ctx context.Context, v state.View, m *api.LogsRequest, onlyNode string, send func(*api.LogBatch) error,
) error {
	// Nodes archive the logs of tasks whose rows are gone (log_archive.go). unanswered names the nodes that didn't say
	// which ones they have, or is "".
	listed, unanswered := s.listLogs(ctx, v, m, onlyNode)
	if listed != nil {
		v = s.Store.View() // the nodes may have listed tasks that are newer than the first view
	}
	removed, searchWarning := limitSearch(m, removedTasks(v, m, listed))

	// What the request names needn't exist any more if an archive has its logs.
	var missing error
	if len(removed) == 0 {
		missing = checkLogSubject(v, m)
	}
	// "There is no such task" could be wrong, because its log may be on a node that didn't answer.
	isUnknownTask := connect.CodeOf(missing) == connect.CodeNotFound && (m.Task != "" || namesSlot(m))
	if isUnknownTask && unanswered != "" {
		return connect.NewError(connect.CodeNotFound,
			fmt.Errorf("cannot find a log of %q: %s, and may have it", logSubject(m), unanswered))
	}
	// The warning also precedes the error for a missing service, whose logs may be on such a node, too.
	if warning := archiveWarning(unanswered, searchWarning); warning != "" {
		if err := send(&api.LogBatch{Error: warning}); err != nil {
			return err
		}
	}
	if missing != nil {
		return missing
	}

	f := follower{server: s, request: m, node: onlyNode, known: map[taskKey]bool{}, nodeLogs: mergeLogs(ctx, m)}
	defer f.close()
	f.readRemoved(removed)
	f.discover(v, m.Tail) // the tasks that exist now; run reads later ones from their first line
	return f.run(send)
}

// archiveWarning says why logs of removed tasks may be left out, or returns "". Either argument may be empty.
func archiveWarning(unanswered, searchWarning string) string {
	var warnings []string
	if unanswered != "" {
		warnings = append(warnings, unanswered+": the logs of removed tasks may be incomplete")
	}
	if searchWarning != "" {
		warnings = append(warnings, searchWarning)
	}
	return strings.Join(warnings, "; ")
}

// logSubject returns the id of the stack, service, slot or task that a request names.
func logSubject(m *api.LogsRequest) string {
	if m.Task != "" {
		return m.Task
	}
	return strings.TrimSuffix(spec.ServiceID(m.Stack, m.Service), "/") // without a service, this leaves the stack
}

// namesSlot reports whether a request is for a slot. The field Service then has its name, such as web.1.
func namesSlot(m *api.LogsRequest) bool { return m.Task == "" && strings.Contains(m.Service, ".") }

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
	// TasksOf finds them if id is a service, and TasksIn if it is a slot.
	if err := checkAwake(v, id); err != nil && len(v.TasksOf(id))+len(v.TasksIn(id)) == 0 {
		return err
	}
	return nil
}

// checkFilter returns what is wrong with the filter of a request.
func checkFilter(m *api.LogsRequest) error {
	levels := []string{"", api.LevelDebug, api.LevelInfo, api.LevelWarn, api.LevelError}
	switch f := m.Filter; {
	case !slices.Contains(levels, f.GetLevel()):
		return fmt.Errorf("%q is not a level: use debug, info, warn or error", f.Level)
	case f.GetLevel() != "" && m.Access:
		return errors.New("access logs have no levels")
	case f.GetUntil() != nil && m.Follow:
		if f.Until.AsTime().After(time.Now()) {
			return errors.New("cannot follow new lines up to an end time: use either --follow or --until")
		}
		return errors.New("cannot follow new lines when the end time is in the past")
	}
	if _, err := regexp.Compile(m.Filter.GetGrep()); err != nil {
		return fmt.Errorf("cannot search for %q: %w", m.Filter.Grep, err)
	}
	return nil
}

// loggingTasks returns the tasks in the state that a request selects.
func loggingTasks(v state.View, m *api.LogsRequest) []*api.Task {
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
