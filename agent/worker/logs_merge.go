package worker

import (
	"context"
	"fmt"
	"sync"
	"time"

	"orch/agent/task"
	"orch/engine/api"
	"orch/internal/timeline"
)

// entry is a line of a log, or its end with what went wrong.
type entry struct {
	at      time.Time
	line    *api.LogLine // nil: the end
	problem string
}

// reorderWindow is how long a line waits for older ones of other tasks, if new lines are followed.
const reorderWindow = 50 * time.Millisecond

// merge passes the lines of several logs to send, in the order of their times. The logs of each chain are read one
// after another. A log that fails doesn't end the others: its error is sent as a batch of its own. The messages in
// missing are sent last.
func merge(
	ctx context.Context, req *api.LogRequest, chains [][]reader, missing []string, send func(*api.LogBatch) error,
) error {
	m := &timeline.Merge[entry]{At: func(e entry) time.Time { return e.at }}
	if req.Follow {
		m.Patience = reorderWindow
	}
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	openLogs := 0
	for _, chain := range chains {
		openLogs += len(chain)
		stream := m.Stream()
		readers.Go(func() {
			defer stream.Close()
			readChain(ctx, req, chain, stream.Put)
		})
	}
	for openLogs > 0 {
		entries, err := m.Next(ctx)
		if err != nil {
			return err
		}
		var lines []*api.LogLine
		var problems []string
		for _, e := range entries {
			if e.line != nil {
				lines = append(lines, e.line)
				continue
			}
			openLogs--
			if e.problem != "" {
				problems = append(problems, e.problem)
			}
		}
		if err := sendBatches(req, lines, problems, send); err != nil {
			return err
		}
	}
	if err := sendBatches(req, nil, missing, send); err != nil {
		return err
	}
	return send(&api.LogBatch{Subscription: req.Subscription, End: true})
}

// readChain passes the lines of one log after another to put, with an entry for the end of each.
func readChain(ctx context.Context, req *api.LogRequest, chain []reader, put func(context.Context, entry) error) {
	for _, r := range chain {
		var end entry
		err := r.read(ctx, req, func(l task.Line) error {
			// The end is merged by time like a line, so an error appears right after the last line of its log.
			end.at = l.Time
			return put(ctx, entry{at: l.Time, line: r.line(l)})
		})
		if err != nil {
			end.problem = fmt.Sprintf("%s: %v", r.what, err)
		}
		if put(ctx, end) != nil {
			return // nobody reads any more
		}
	}
}

// sendBatches sends one batch with the lines, if there are any, and then one for each problem.
func sendBatches(req *api.LogRequest, lines []*api.LogLine, problems []string, send func(*api.LogBatch) error) error {
	isFiltered := req.Filter != nil
	if len(lines) > 0 {
		if err := send(&api.LogBatch{Subscription: req.Subscription, Lines: lines, Filtered: isFiltered}); err != nil {
			return err
		}
	}
	for _, text := range problems {
		if err := send(&api.LogBatch{Subscription: req.Subscription, Error: text, Filtered: isFiltered}); err != nil {
			return err
		}
	}
	return nil
}
