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
// Each task passes through a queue. The tasks of a stack or a service leave it immediately, and are all read at once.
// A request for one slot reads web.1#3 to its end before it starts on web.1#4, so that the attempts aren't mixed.
type taskLogReader struct {
	server   *Server
	request  *api.LogsRequest
	onlyNode string // an id, or "" for all nodes
	logs     *logMerger

	seen     map[taskKey]bool // the tasks that have ever been queued
	queue    []queuedTask     // the tasks that aren't being read yet
	blocking []*nodeLog       // of the slot's earlier attempts; the queue waits until they are sent
}

// allLines is the tail that reads a log from its first line.
const allLines = -1

// queuedTask is a task as it was when it was queued.
type queuedTask struct {
	loggedTask
	hasEnded bool
	tail     int32
}

// run sends the logs of the tasks in v and of later ones, until no more lines can come. It starts with the logs of the
// removed tasks, which are no longer in the state.
func (r *taskLogReader) run(
	ctx context.Context, v state.View, removed []loggedTask, send func(*api.LogBatch) error,
) error {
	w := r.server.Watch()
	defer w.Stop()
	r.startReading(removed, readMode{tail: r.request.Tail, blocksQueue: namesSlot(r.request)})
	r.enqueueNewTasks(v, r.request.Tail)
	r.advanceQueue()
	for {
		if r.logs.openLogs == 0 && !r.expectsMoreLogs() {
			if !namesRun(r.request) {
				return nil
			}
			// A job's run ends with its last task, which may have started and ended since the queue last advanced.
			r.advanceQueue()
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

// expectsMoreLogs reports whether the request goes on while no log is open, as between two attempts, or while
// its task waits for a node.
func (r *taskLogReader) expectsMoreLogs() bool {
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
			r.queue = append(r.queue, queuedTask{
				loggedTask: loggedTask{taskKey: keyOf(t), node: t.NodeId},
				hasEnded:   state.Ended(t.Status.GetState()),
				tail:       tail,
			})
		}
	}
}

// advanceQueue opens the logs whose turn it is. Tasks that are newer than the request are read from their first line.
func (r *taskLogReader) advanceQueue() {
	if r.request.Follow || namesRun(r.request) { // a selected run includes the tasks that it starts meanwhile
		r.enqueueNewTasks(r.server.Store.View(), allLines)
	}
	byMode := map[readMode][]loggedTask{} // a request to a node has one mode for all of its tasks
	for _, t := range r.dequeue() {
		mode := readMode{tail: t.tail, follow: r.request.Follow, blocksQueue: r.blocksQueue(t)}
		byMode[mode] = append(byMode[mode], t.loggedTask)
	}
	for mode, tasks := range byMode {
		r.startReading(tasks, mode)
	}
}

// dequeue takes the tasks whose turn it is from the queue.
func (r *taskLogReader) dequeue() []queuedTask {
	r.blocking = slices.DeleteFunc(r.blocking, func(l *nodeLog) bool { return l.isSent })
	if len(r.blocking) > 0 {
		return nil
	}
	count := len(r.queue)
	if namesSlot(r.request) {
		// The attempts after one that has ended wait for a later turn. An attempt that still runs is read together with
		// the next one, as their lines overlap in time: after a failed update, web.1#3 outlives web.1#4.
		if i := slices.IndexFunc(r.queue, func(t queuedTask) bool { return t.hasEnded }); i >= 0 {
			count = i + 1
		}
	}
	taken := r.queue[:count]
	r.queue = r.queue[count:]
	return taken
}

// blocksQueue reports whether the tasks that are left in the queue wait for the end of a task's log.
func (r *taskLogReader) blocksQueue(t queuedTask) bool {
	mayNeverEnd := r.request.Follow && !t.hasEnded
	return namesSlot(r.request) && !mayNeverEnd
}

// readMode is how the log of a task is read.
type readMode struct {
	tail        int32 // how many of its existing lines, or allLines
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
			r.blocking = append(r.blocking, opened)
		}
	}
}
