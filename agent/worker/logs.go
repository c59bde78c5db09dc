package worker

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/logs/logarchive"
	"orch/agent/logs/logfilter"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/wake"
)

// Logs reads the logs of the requested tasks and their sidecars concurrently, or the access log, and passes their lines
// to send, until all logs have ended or ctx ends. Calls of send don't overlap.
func (w *Worker) Logs(ctx context.Context, req *api.LogRequest, send func(*api.LogBatch) error) error {
	if req.AccessOf != "" {
		// The first batch confirms that this agent knows access logs, even if it has no lines.
		if err := send(&api.LogBatch{Subscription: req.Subscription, Access: true}); err != nil {
			return err
		}
		access := reader{what: "access log", read: w.accessLog}
		return merge(ctx, req, [][]reader{{access}}, nil, send)
	}
	var sources logSources
	for i, id := range req.TaskIds {
		k := logarchive.Key{ID: id}
		if i < len(req.Created) { // an older engine sends no times
			k.Created = req.Created[i]
		}
		w.findLogs(ctx, req, k, &sources)
	}
	for _, logs := range logarchive.Chains(sources.archived) {
		var chain []reader
		for _, l := range logs {
			chain = append(chain, storedLog{archive: w.Archive, key: l.Key, wasArchived: true}.reader())
		}
		sources.chains = append(sources.chains, chain)
	}
	return merge(ctx, req, sources.chains, sources.missing, send)
}

// logSources says where the logs of a request are.
type logSources struct {
	chains   [][]reader        // a chain has logs that follow each other in time, such as the runs of a sidecar
	archived []*logarchive.Log // of tasks without an actor; not yet in chains
	missing  []string          // a message for each task without any log
}

// findLogs adds the logs of one task and its sidecars to sources.
func (w *Worker) findLogs(ctx context.Context, req *api.LogRequest, k logarchive.Key, sources *logSources) {
	a, isWaiting := w.actorOf(k)
	for isWaiting && req.Follow && wake.Sleep(ctx, startPollInterval) {
		a, isWaiting = w.actorOf(k)
	}
	if a != nil && a.runtime != nil {
		sources.chains = append(sources.chains, []reader{a.reader(k.ID)})
		sources.chains = append(sources.chains, a.sidecars.readers(req)...)
		return
	}
	// The task has no actor. A sweep saves its log and then forgets that it is expected, so looking in the opposite
	// order finds it in at least one place.
	expected, _ := w.Archive.Expected(k.ID)
	logs := w.Archive.Logs(k)
	sources.archived = append(sources.archived, logs...)
	isSaved := slices.ContainsFunc(logs, func(l *logarchive.Log) bool { return l.Key == k })
	awaitsSweep := expected.Key == k && !isSaved
	if r := w.runtimes[expected.Runtime]; r != nil && awaitsSweep {
		sources.chains = append(sources.chains, []reader{w.reader(r, k)})
		return
	}
	if len(logs) == 0 && !isWaiting {
		sources.missing = append(sources.missing, fmt.Sprintf("task %s is no longer on this node", k.ID))
	}
}

// actorOf returns the actor of a task, or nil and whether the task waits for the removal of an earlier one. A key
// without a time, from an older engine, stands for the task that has the id now.
func (w *Worker) actorOf(k logarchive.Key) (a *actor, isWaiting bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.actors[k.ID]; a != nil && (k.Created == 0 || a.logged.Key == k) {
		return a, false
	}
	next := w.successors[k.ID]
	return nil, next != nil && next.CreatedAt.AsTime().UnixNano() == k.Created
}

// reader reads the log of a task or a sidecar, or the access log.
type reader struct {
	what string // for messages
	from string // id of the task; empty: none
	read func(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error
}

// line returns a line as it is sent.
func (r reader) line(l task.Line) *api.LogLine {
	return &api.LogLine{TaskId: r.from, Stream: l.Stream, Time: timestamppb.New(l.Time), Text: bytes.Clone(l.Text)}
}

// accessLog reads the requests that routes took on this node.
func (w *Worker) accessLog(ctx context.Context, req *api.LogRequest, emit logfilter.Emit) error {
	if w.AccessLog == nil {
		return nil
	}
	return logfilter.Read(req.Filter, logOptions(req), func(opt task.LogOptions, emit logfilter.Emit) error {
		return w.AccessLog(ctx, req.AccessOf, opt, emit)
	}, emit)
}

func logOptions(req *api.LogRequest) task.LogOptions {
	opt := task.LogOptions{Follow: req.Follow, Tail: int(req.Tail)}
	if req.Since != nil {
		opt.Since = req.Since.AsTime()
	}
	return opt
}
