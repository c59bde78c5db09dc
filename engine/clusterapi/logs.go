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
	"orch/engine/api/logcursor"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/wake"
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
	on := ""
	if m.Node != "" {
		n, err := node(v, m.Node)
		if err != nil {
			return err
		}
		on = n.Id
	}
	if m.Access {
		if err := checkLogSubject(v, m); err != nil {
			return err
		}
		return s.accessLogs(ctx, logSubject(m), on, m, out.Send)
	}
	listed, unasked := s.listLogs(ctx, v, m, on)
	f := follower{server: s, request: m, node: on, known: map[taskKey]bool{}, nodeLogs: mergeLogs(ctx, m)}
	defer f.close()
	if listed != nil {
		v = s.Store.View() // the nodes may have listed tasks that are newer than the first view
	}
	removed, unsearched := limitSearch(m, removedTasks(v, m, listed))
	var missing error
	if len(removed) == 0 {
		missing = checkLogSubject(v, m)
	}
	if unasked != "" {
		if connect.CodeOf(missing) == connect.CodeNotFound && (m.Task != "" || namesSlot(m)) {
			return connect.NewError(connect.CodeNotFound,
				fmt.Errorf("cannot find a log of %q: %s, and may have it", logSubject(m), unasked))
		}
		unasked += ": the logs of removed tasks may be incomplete"
	}
	if warning := strings.Trim(unasked+"; "+unsearched, "; "); warning != "" {
		if err := out.Send(&api.LogBatch{Error: warning}); err != nil {
			return err
		}
	}
	if missing != nil {
		return missing
	}
	f.read(removed, false, m.Tail)
	f.past = namesSlot(m)
	f.discover(v, m.Tail)
	return f.run(out.Send)
}

// logSubject returns the id of the stack, service, slot or task that a request names.
func logSubject(m *api.LogsRequest) string {
	return cmp.Or(m.Task, strings.TrimSuffix(spec.ServiceID(m.Stack, m.Service), "/"))
}

func namesSlot(m *api.LogsRequest) bool { return m.Task == "" && strings.Contains(m.Service, ".") }

// checkLogSubject returns an error if the state doesn't have what a request names.
func checkLogSubject(v state.View, m *api.LogsRequest) error {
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

// checkLogsOfSleeper returns an error if a request is for tasks that are gone because their service is asleep. A
// request that follows the service or its slot waits for the next tasks instead.
func checkLogsOfSleeper(v state.View, m *api.LogsRequest) error {
	id := spec.ServiceID(m.Stack, m.Service)
	waits := m.Follow && (v.Service(id) != nil || v.Slot(id) != nil)
	switch {
	case m.Task != "" && v.Task(m.Task) == nil:
		return checkAwake(v, m.Task)
	case m.Task != "" || m.Access || waits:
		return nil
	}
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
		return errors.New("cannot follow new lines when the end time is in the past")
	}
	if _, err := regexp.Compile(m.Filter.GetGrep()); err != nil {
		return fmt.Errorf("cannot search for %q: %w", m.Filter.Grep, err)
	}
	return nil
}

// follower merges the logs of tasks, including those that are created while it runs.
type follower struct {
	*nodeLogs
	server  *Server
	request *api.LogsRequest
	node    string // id: only of tasks there; empty: all
	known   map[taskKey]bool
	queue   []queuedTask // known, but not read yet
	open    int          // number of nodes' logs that haven't ended
	past    bool         // the open logs are of a slot's ended attempts, which are sent one after another
}

type queuedTask struct {
	*api.Task
	tail int32
}

func (f *follower) run(out func(*api.LogBatch) error) error {
	w := f.server.Watch()
	defer w.Stop()
	f.more()
	f.start()
	for {
		if f.open == 0 && (!f.request.Follow || f.over()) {
			if f.request.Run > 0 {
				f.more() // a task may have started and ended since the last call
			}
			if f.open == 0 {
				return nil
			}
		}
		select {
		case <-f.ctx.Done():
			return f.ctx.Err()
		case all := <-f.entries:
			ended, err := f.send(all, out)
			if err != nil {
				return fmt.Errorf("cannot read the logs: %w", err)
			}
			if f.open -= ended; ended > 0 && namesSlot(f.request) {
				f.more()
			}
		case <-w.Wake():
			w.Take()
			if f.request.Follow {
				f.more()
			}
		}
	}
}

// over reports whether no more lines can come: the stack is stopped or gone, or the task or the run has ended.
func (f *follower) over() bool {
	v := f.server.Store.View()
	if f.request.Task != "" {
		t := v.Task(f.request.Task)
		return t == nil || state.Ended(t.Status.GetState())
	}
	if f.request.Run > 0 {
		run := v.Service(spec.ServiceID(f.request.Stack, f.request.Service)).GetRun()
		return run.GetNumber() != f.request.Run || run.Outcome != ""
	}
	st := v.Stack(f.request.Stack)
	return st == nil || st.Stopped
}

// discover queues the tasks of a view that are new, to be read from their last tail lines on.
func (f *follower) discover(v state.View, tail int32) {
	for _, t := range loggingTasks(v, f.request) {
		if t.NodeId != "" && !f.known[keyOf(t)] && (f.node == "" || t.NodeId == f.node) {
			f.known[keyOf(t)] = true
			f.queue = append(f.queue, queuedTask{t, tail})
		}
	}
}

// more adds the logs whose turn it is. Tasks that are newer than the request are read from their first line.
func (f *follower) more() {
	if f.request.Follow || f.request.Run > 0 {
		f.discover(f.server.Store.View(), -1)
	}
	if f.past && f.open > 0 {
		return
	}
	byTail := map[int32][]loggedTask{}
	for f.past = false; len(f.queue) > 0 && !f.past; f.queue = f.queue[1:] {
		t := f.queue[0]
		byTail[t.tail] = append(byTail[t.tail], loggedTask{taskKey: keyOf(t.Task), node: t.NodeId})
		f.past = namesSlot(f.request) && state.Ended(t.Status.GetState())
	}
	for tail, tasks := range byTail {
		f.read(tasks, f.request.Follow, tail)
	}
}

// read adds the logs of tasks, with one request to each of their nodes.
func (f *follower) read(tasks []loggedTask, follow bool, tail int32) {
	byNode := map[string]*api.LogRequest{}
	for _, t := range tasks {
		ask := byNode[t.node]
		if ask == nil {
			ask = &api.LogRequest{Follow: follow, Tail: tail, Since: f.request.Since, Filter: f.request.Filter}
			byNode[t.node] = ask
		}
		ask.TaskIds, ask.Created = append(ask.TaskIds, t.id), append(ask.Created, t.created)
	}
	awaited := archivePatience
	if follow {
		awaited = 0
	}
	for node, ask := range byNode {
		f.open++
		f.add(awaited, func(ctx context.Context, emit func(*api.LogBatch) error) error {
			err := f.server.logsOn(ctx, node, ask, emit)
			if errors.Is(err, context.Canceled) {
				return nil
			}
			return err
		})
	}
}

// logsOn passes on the logs of tasks on a node. When they are followed, it continues after the node has reconnected.
func (s *Server) logsOn(ctx context.Context, node string, ask *api.LogRequest, emit func(*api.LogBatch) error) error {
	connects := func() bool {
		soon, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return s.LogSource.Connected(soon, node)
	}
	live := func(id string) bool { return state.Live(s.Store.View().Task(id)) }
	if s.Store.View().Node(node).GetStatus() == api.NodeUp {
		connects() // it may be on its way to a new leader
	}
	cursor := logcursor.New(ask.Since, ask.Tail)
	for again := false; ; again = true {
		began, failed := time.Now(), false
		next := &api.LogRequest{Follow: ask.Follow, Filter: ask.Filter, Created: ask.Created}
		next.Since, next.Tail = cursor.Open(began)
		err := s.LogSource.Logs(ctx, map[string][]string{node: ask.TaskIds}, next, func(b *api.LogBatch) error {
			failed = failed || b.Error != ""
			cursor.Advance(b)
			return emit(b)
		})
		if lasting := again && time.Since(began) < time.Second; err != nil || !failed || !ask.Follow || lasting {
			return err
		}
		for !wake.Sleep(ctx, time.Second/4) || !connects() { // its old session takes a moment to end
			if ctx.Err() != nil || !slices.ContainsFunc(ask.TaskIds, live) {
				return ctx.Err()
			}
			if leader, _ := s.Store.Leader(); leader != s.NodeID { // no node will connect
				return connect.NewError(connect.CodeUnavailable, errors.New("this engine is no longer the leader"))
			}
		}
	}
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
	job := v.Service(spec.ServiceID(m.Stack, m.Service))
	if m.Service != "" && job.GetSpec().GetMode() == api.ModeJob {
		run := cmp.Or(m.Run, newestRun(job, all))
		all = slices.DeleteFunc(all, func(t *api.Task) bool { return t.Run != run })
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
