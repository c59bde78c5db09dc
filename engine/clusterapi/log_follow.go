package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"connectrpc.com/connect"

	"orch/engine/api"
	"orch/engine/api/logcursor"
	"orch/engine/spec"
	"orch/engine/state"
	"orch/internal/wake"
)

// A follower serves one request for logs, with or without --follow. discover finds tasks in the state and queues them,
// readQueued asks their nodes for their logs, and the embedded nodeLogs (merge.go) sorts the lines by time. Its field
// open counts the logs that haven't ended yet.
//
// The tasks of a stack or a service are all read at once. A request for one slot reads web.1#3 to its end before it
// starts on web.1#4, so that the attempts aren't mixed.

// follower merges the logs of tasks, including those that are created while it runs.
type follower struct {
	*nodeLogs
	server  *Server
	request *api.LogsRequest
	node    string           // the id of the only node whose tasks are read, or "" for all
	known   map[taskKey]bool // the tasks that discover has found
	queue   []queuedTask     // those of them that aren't being read yet

	// The attempts of a single slot are sent one after another. The queue waits while an ended one is being read.
	// The flag only counts while a log is open, so nothing has to clear it when that attempt ends.
	readsEndedAttempt bool
}

// allLines is the tail that reads a log from its first line.
const allLines = -1

type queuedTask struct {
	*api.Task
	tail int32
}

// run sends lines until all logs have ended, and no further ones are expected.
func (f *follower) run(out func(*api.LogBatch) error) error {
	w := f.server.Watch()
	defer w.Stop()
	f.readQueued()
	f.start() // merging starts after the first logs are added, so that none overtakes the older lines of another
	for {
		if f.open == 0 && !f.awaitsTasks() {
			// A job's run ends with its last task, which may have started and ended since readQueued last looked.
			if f.request.Run > 0 {
				f.readQueued()
			}
			if f.open == 0 { // there was no such task
				return nil
			}
		}
		select {
		case <-f.ctx.Done():
			return f.ctx.Err()
		case entries := <-f.entries:
			openBefore := f.open
			if err := f.send(entries, out); err != nil {
				return fmt.Errorf("cannot read the logs: %w", err)
			}
			hasLogEnded := f.open < openBefore
			if hasLogEnded && namesSlot(f.request) {
				f.readQueued() // it may be the next attempt's turn
			}
		case <-w.Wake():
			w.Take()
			if f.request.Follow {
				f.readQueued()
			}
		}
	}
}

// awaitsTasks reports whether the request goes on while no log is open, as between two attempts.
func (f *follower) awaitsTasks() bool { return f.request.Follow && !f.isFinished() }

// readRemoved adds the archived logs of removed tasks, which get no new lines. It is called once, before run. Without
// tasks it opens no log, so the queue doesn't wait.
func (f *follower) readRemoved(tasks []loggedTask) {
	const follow = false
	f.read(tasks, follow, f.request.Tail)
	f.readsEndedAttempt = namesSlot(f.request) // they are older than the slot's queued attempts
}

// isFinished reports whether no more lines can come: the stack is stopped or gone, or the task or the run has ended.
func (f *follower) isFinished() bool {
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

// discover queues the tasks of a view that are new, to be read from their last tail lines on. A task without a node has
// no log yet, and is left for a later call.
func (f *follower) discover(v state.View, tail int32) {
	for _, t := range loggingTasks(v, f.request) {
		if t.NodeId != "" && !f.known[keyOf(t)] && matchesFilter(f.node, t.NodeId) {
			f.known[keyOf(t)] = true
			f.queue = append(f.queue, queuedTask{t, tail})
		}
	}
}

// readQueued adds the logs whose turn it is. Tasks that are newer than the request are read from their first line.
func (f *follower) readQueued() {
	if f.request.Follow || f.request.Run > 0 { // Run selects one run of a job, with its later tasks
		f.discover(f.server.Store.View(), allLines)
	}
	if f.readsEndedAttempt && f.open > 0 {
		return
	}
	var due []queuedTask
	due, f.readsEndedAttempt = f.nextInQueue()
	f.queue = f.queue[len(due):]

	byTail := map[int32][]loggedTask{} // a request to a node has one tail for all of its tasks
	for _, t := range due {
		byTail[t.tail] = append(byTail[t.tail], loggedTask{taskKey: keyOf(t.Task), node: t.NodeId})
	}
	for tail, tasks := range byTail {
		f.read(tasks, f.request.Follow, tail)
	}
}

// nextInQueue returns the queued tasks that can be read together: all of them or, for a slot, those up to its first
// ended attempt. A running attempt holds up no other, because its log may never end.
func (f *follower) nextInQueue() (due []queuedTask, hasEndedAttempt bool) {
	if namesSlot(f.request) {
		for i, t := range f.queue {
			if state.Ended(t.Status.GetState()) {
				return f.queue[:i+1], true
			}
		}
	}
	return f.queue, false
}

// read adds the logs of tasks, with one request to each of their nodes.
func (f *follower) read(tasks []loggedTask, follow bool, tail int32) {
	byNode := map[string]*api.LogRequest{}
	for _, t := range tasks {
		request := byNode[t.node]
		if request == nil {
			request = &api.LogRequest{Follow: follow, Tail: tail, Since: f.request.Since, Filter: f.request.Filter}
			byNode[t.node] = request
		}
		request.TaskIds = append(request.TaskIds, t.id)
		request.Created = append(request.Created, t.created)
	}
	// awaited is how long the merge holds back other logs for the lines of these. A log that isn't followed has only
	// old lines and will end, so it is worth the wait. A followed one may stay silent for hours.
	awaited := archivePatience
	if follow {
		awaited = notAwaited
	}
	for node, request := range byNode {
		f.add(awaited, func(ctx context.Context, emit func(*api.LogBatch) error) error {
			err := f.server.logsOn(ctx, node, request, emit)
			if errors.Is(err, context.Canceled) {
				return nil // the request is over, which run notices by itself
			}
			return err
		})
	}
}

// logsOn passes on the logs of tasks on a node. When they are followed, it continues after the node has reconnected.
func (s *Server) logsOn(
	ctx context.Context, node string, request *api.LogRequest, emit func(*api.LogBatch) error,
) error {
	if s.Store.View().Node(node).GetStatus() == api.NodeUp {
		// It may be on its way to a new leader. If not, Logs reports that.
		connectsWithin(ctx, s.LogSource, node, reconnectTimeout)
	}
	cursor := logcursor.New(request.Since, request.Tail) // remembers where to continue, so that no line is sent twice
	for attempt := 1; ; attempt++ {
		began := time.Now()
		next := &api.LogRequest{Follow: request.Follow, Filter: request.Filter, Created: request.Created}
		next.Since, next.Tail = cursor.Open(began)
		// Logs reports a lost session as a batch's Error, not in its result. Other problems look the same, and are told
		// apart below by failing again at once.
		wasInterrupted := false
		err := s.LogSource.Logs(ctx, map[string][]string{node: request.TaskIds}, next, func(b *api.LogBatch) error {
			wasInterrupted = wasInterrupted || b.Error != ""
			cursor.Advance(b)
			return emit(b)
		})
		if err != nil {
			return err
		}
		if !wasInterrupted || !request.Follow {
			return nil
		}
		if attempt > 1 && time.Since(began) < time.Second {
			return nil // it has failed again at once, so the problem is a lasting one
		}
		if isBack, err := s.awaitReconnect(ctx, node, request.TaskIds); !isBack {
			return err
		}
	}
}

// awaitReconnect waits until a node is connected again. It gives up without an error once all of the tasks have ended.
func (s *Server) awaitReconnect(ctx context.Context, node string, tasks []string) (isBack bool, err error) {
	isLive := func(id string) bool { return state.Live(s.Store.View().Task(id)) }
	for {
		// Its old session takes a moment to end.
		if wake.Sleep(ctx, time.Second/4) && connectsWithin(ctx, s.LogSource, node, reconnectTimeout) {
			return true, nil
		}
		if err := ctx.Err(); err != nil {
			return false, err
		}
		if !slices.ContainsFunc(tasks, isLive) {
			return false, nil
		}
		if leader, _ := s.Store.Leader(); leader != s.NodeID { // no node will connect
			return false, connect.NewError(connect.CodeUnavailable, errors.New("this engine is no longer the leader"))
		}
	}
}

// reconnectTimeout is how long a request for logs waits at a time for a node to connect.
const reconnectTimeout = 2 * time.Second
