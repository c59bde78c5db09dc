package clusterapi

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"orch/engine/api"
	"orch/engine/spec"
	"orch/engine/state"
)

// taskLogReader serves one request for the logs of tasks, including tasks that are created while it runs.
//
// The tasks of a stack or a service are all read at once. A request for one slot reads web.1#3 to its end before it
// starts on web.1#4, so that the attempts aren't mixed.
type taskLogReader struct {
	server   *Server
	request  *api.LogsRequest
	onlyNode string // an id, or "" for all nodes
	logs     *logMerger

	seen    map[taskKey]bool // the tasks that have ever been queued
	queue   []queuedTask     // the tasks that aren't being read yet
	awaited []*nodeLog       // of the slot's earlier attempts; the queue waits until they are sent
}

// allLines is the tail that reads a log from its first line.
const allLines = -1

type queuedTask struct {
	*api.Task
	tail int32
}

// run sends the logs of the removed tasks, of the tasks in v, and of later ones, until no more lines can come.
func (r *taskLogReader) run(
	ctx context.Context, v state.View, removed []loggedTask, send func(*api.LogBatch) error,
) error {
	w := r.server.Watch()
	defer w.Stop()
	r.startReading(removed, readMode{tail: r.request.Tail, blocksQueue: namesSlot(r.request)})
	r.enqueueNewTasks(v, r.request.Tail)
	r.advanceQueue()
	for {
		if r.logs.openLogs == 0 && !r.expectsNewTasks() {
			// A job's run ends with its last task, which may have started and ended since the queue last advanced.
			if namesRun(r.request) {
				r.advanceQueue()
			}
			if r.logs.openLogs == 0 {
				return nil
			}
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case entries := <-r.logs.merged():
			openBefore := r.logs.openLogs
			if err := r.logs.send(entries, send); err != nil {
				return fmt.Errorf("cannot read the logs: %w", err)
			}
			hasLogEnded := r.logs.openLogs < openBefore
			if hasLogEnded && namesSlot(r.request) {
				r.advanceQueue() // it may be the next attempt's turn
			}
		case <-w.Wake():
			w.Take()
			if r.request.Follow {
				r.advanceQueue()
			}
		}
	}
}

// expectsNewTasks reports whether the request goes on while no log is open, as between two attempts.
func (r *taskLogReader) expectsNewTasks() bool {
	if !r.request.Follow {
		return false
	}
	v := r.server.Store.View()
	if r.request.Task != "" {
		t := v.Task(r.request.Task)
		return t != nil && !state.Ended(t.Status.GetState())
	}
	if namesRun(r.request) {
		run := v.Service(spec.ServiceID(r.request.Stack, r.request.Service)).GetRun()
		return run.GetNumber() == r.request.Run && run.Outcome == ""
	}
	stack := v.Stack(r.request.Stack)
	return stack != nil && !stack.Stopped
}

// enqueueNewTasks queues the request's tasks that haven't been seen yet. A task without a node has no log yet, and is
// left for a later call.
func (r *taskLogReader) enqueueNewTasks(v state.View, tail int32) {
	for _, t := range subjectTasks(v, r.request) {
		if t.NodeId != "" && !r.seen[keyOf(t)] && matchesFilter(r.onlyNode, t.NodeId) {
			r.seen[keyOf(t)] = true
			r.queue = append(r.queue, queuedTask{t, tail})
		}
	}
}

// advanceQueue opens the logs whose turn it is. Tasks that are newer than the request are read from their first line.
func (r *taskLogReader) advanceQueue() {
	if r.request.Follow || namesRun(r.request) { // a selected run includes the tasks that it starts meanwhile
		r.enqueueNewTasks(r.server.Store.View(), allLines)
	}
	r.awaited = slices.DeleteFunc(r.awaited, func(l *nodeLog) bool { return l.isSent })
	if len(r.awaited) > 0 {
		return
	}
	byMode := map[readMode][]loggedTask{} // a request to a node has one mode for all of its tasks
	for len(r.queue) > 0 {
		t := r.queue[0]
		r.queue = r.queue[1:]
		hasEnded := state.Ended(t.Status.GetState())
		// Nothing waits for a followed task that still runs. After failed updates, web.1#3 outlives #4 and #5.
		logWillEnd := hasEnded || !r.request.Follow
		mode := readMode{tail: t.tail, follow: r.request.Follow, blocksQueue: namesSlot(r.request) && logWillEnd}
		byMode[mode] = append(byMode[mode], loggedTask{taskKey: keyOf(t.Task), node: t.NodeId})
		if namesSlot(r.request) && hasEnded {
			break
		}
	}
	for mode, tasks := range byMode {
		r.startReading(tasks, mode)
	}
}

// readMode is how the log of a task is read.
type readMode struct {
	tail        int32
	follow      bool
	blocksQueue bool
}

// startReading starts to read the logs of tasks, with one request to each of their nodes.
func (r *taskLogReader) startReading(tasks []loggedTask, mode readMode) {
	byNode := map[string]*api.LogRequest{}
	for _, t := range tasks {
		request := byNode[t.node]
		if request == nil {
			request = &api.LogRequest{
				Follow: mode.follow, Tail: mode.tail, Since: r.request.Since, Filter: r.request.Filter,
			}
			byNode[t.node] = request
		}
		request.TaskIds = append(request.TaskIds, t.id)
		request.Created = append(request.Created, t.created)
	}
	wait := finiteLogWait
	if mode.follow {
		wait = liveLogWait
	}
	for node, request := range byNode {
		opened := r.logs.add(wait, func(ctx context.Context, emit func(*api.LogBatch) error) error {
			err := r.server.readNodeLogs(ctx, node, request, emit)
			if errors.Is(err, context.Canceled) {
				return nil // the request is over, which run notices by itself
			}
			return err
		})
		if mode.blocksQueue {
			r.awaited = append(r.awaited, opened)
		}
	}
}
