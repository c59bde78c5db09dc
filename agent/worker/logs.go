package worker

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/agent/logs/logarchive"
	"orch/agent/logs/logfilter"
	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/timeline"
	"orch/internal/wake"
)

// Logs reads the logs of the requested tasks and their sidecars concurrently, or the access log, and passes their lines
// to send, until all logs have ended or ctx ends. Calls of send don't overlap.
func (w *Worker) Logs(ctx context.Context, ask *api.LogRequest, send func(*api.LogBatch) error) error {
	if ask.AccessOf != "" {
		if err := send(&api.LogBatch{Subscription: ask.Subscription, Access: true}); err != nil {
			return err
		}
		return merge(ctx, ask, [][]reader{{{"access log", "", w.accessLog}}}, nil, send)
	}
	var missing []string
	var all [][]reader
	var archived []*logarchive.Log
	for i, id := range ask.TaskIds {
		k := logarchive.Key{ID: id}
		if i < len(ask.Created) {
			k.Created = ask.Created[i]
		}
		a, isWaiting := w.actorOf(k)
		for isWaiting && ask.Follow && wake.Sleep(ctx, nextRun) {
			a, isWaiting = w.actorOf(k)
		}
		if a != nil && a.runtime != nil {
			all = append(append(all, []reader{a.reader(id)}), a.sidecars.readers(ask)...)
			continue
		}
		unsaved, _ := w.Archive.Expected(id) // first, as its log is saved before it is forgotten
		logs := w.Archive.Logs(k)
		archived = append(archived, logs...)
		isSaved := slices.ContainsFunc(logs, func(l *logarchive.Log) bool { return l.Key == k })
		if r := w.runtimes[unsaved.Runtime]; r != nil && unsaved.Key == k && !isSaved { // a sweep has yet to reach it
			all = append(all, []reader{w.reader(r, k)})
		} else if len(logs) == 0 && !isWaiting {
			missing = append(missing, fmt.Sprintf("task %s is no longer on this node", id))
		}
	}
	for _, logs := range logarchive.Chains(archived) {
		var chain []reader
		for _, l := range logs {
			chain = append(chain, w.logReader(nil, l.Key, true))
		}
		all = append(all, chain)
	}
	return merge(ctx, ask, all, missing, send)
}

// actorOf returns the actor of a task, or nil and whether the task waits for the removal of an earlier one. A key
// without a time, from an older engine, stands for the task that has the id now.
func (w *Worker) actorOf(k logarchive.Key) (a *actor, isWaiting bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.actors[k.ID]; a != nil && (k.Created == 0 || a.logged.Key == k) {
		return a, false
	}
	next := w.next[k.ID]
	return nil, next != nil && next.CreatedAt.AsTime().UnixNano() == k.Created
}

// reader reads the log of a task or a sidecar, or the access log.
type reader struct {
	what string // for messages
	from string // id of the task; empty: none
	read func(ctx context.Context, ask *api.LogRequest, emit logfilter.Emit) error
}

// entry is a line of a log, or its end with what went wrong.
type entry struct {
	at      time.Time
	line    *api.LogLine // nil: the end
	problem string
}

// patience is how long a line waits for older ones of other tasks, if new lines are followed.
const patience = 50 * time.Millisecond

// merge passes the lines of several logs to send, in the order of their times, what went wrong with them, and what is
// missing. The logs of each chain are read one after another.
func merge(
	ctx context.Context, ask *api.LogRequest, chains [][]reader, missing []string, send func(*api.LogBatch) error,
) error {
	m := &timeline.Merge[entry]{At: func(e entry) time.Time { return e.at }}
	if ask.Follow {
		m.Patience = patience
	}
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	open := 0
	for _, chain := range chains {
		open += len(chain)
		s := m.Stream()
		readers.Go(func() {
			defer s.Close()
			for _, r := range chain {
				end := entry{}
				err := r.read(ctx, ask, func(l task.Line) error {
					end.at = l.Time
					return s.Put(ctx, entry{at: l.Time, line: r.line(l)})
				})
				if err != nil {
					end.problem = fmt.Sprintf("%s: %v", r.what, err)
				}
				if s.Put(ctx, end) != nil {
					return // nobody reads any more
				}
			}
		})
	}
	batch := func(lines []*api.LogLine, problem string) error {
		return send(&api.LogBatch{
			Subscription: ask.Subscription, Lines: lines, Error: problem, Filtered: ask.Filter != nil,
		})
	}
	for open > 0 {
		entries, err := m.Next(ctx)
		if err != nil {
			return err
		}
		var lines []*api.LogLine
		var problems []string
		for _, e := range entries {
			switch {
			case e.line != nil:
				lines = append(lines, e.line)
				continue
			case e.problem != "":
				problems = append(problems, e.problem)
			}
			open--
		}
		if len(lines) > 0 {
			err = batch(lines, "")
		}
		for _, problem := range problems {
			if err == nil {
				err = batch(nil, problem)
			}
		}
		if err != nil {
			return err
		}
	}
	for _, problem := range missing {
		if err := batch(nil, problem); err != nil {
			return err
		}
	}
	return send(&api.LogBatch{Subscription: ask.Subscription, End: true})
}

// line returns a line as it is sent.
func (r reader) line(l task.Line) *api.LogLine {
	return &api.LogLine{TaskId: r.from, Stream: l.Stream, Time: timestamppb.New(l.Time), Text: bytes.Clone(l.Text)}
}

// accessLog reads the requests that routes took on this node.
func (w *Worker) accessLog(ctx context.Context, ask *api.LogRequest, emit logfilter.Emit) error {
	if w.AccessLog == nil {
		return nil
	}
	return logfilter.Read(ask.Filter, logOptions(ask), func(opt task.LogOptions, emit logfilter.Emit) error {
		return w.AccessLog(ctx, ask.AccessOf, opt, emit)
	}, emit)
}

func logOptions(ask *api.LogRequest) task.LogOptions {
	opt := task.LogOptions{Follow: ask.Follow, Tail: int(ask.Tail)}
	if ask.Since != nil {
		opt.Since = ask.Since.AsTime()
	}
	return opt
}
