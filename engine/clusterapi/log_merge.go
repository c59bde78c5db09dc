package clusterapi

import (
	"context"
	"sync"
	"time"

	"orch/engine/api"
	"orch/internal/timeline"
)

// logMerger merges the logs of several nodes by time. Each log is read by its own goroutine, but the methods must be
// called from a single one.
type logMerger struct {
	access, filtered bool // of the batches that are sent
	openLogs         int  // added, and their end hasn't been sent yet

	merge   timeline.Merge[logEntry]
	entries chan []logEntry // in their order
	start   sync.Once
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// logEntry is a line of a node's log, a problem with it, or its end.
type logEntry struct {
	at      time.Time
	line    *api.LogLine
	problem string
	endOf   *nodeLog
	err     error // of the end
}

// nodeLog is a log that was added to a logMerger.
type nodeLog struct{ isSent bool }

// These limit how long followed lines are held back, in case another log has older ones.
const (
	// reorderWindow applies to every line.
	reorderWindow = 100 * time.Millisecond
	// finiteLogWait applies once for a log that has only old lines, and will end.
	finiteLogWait = 10 * time.Second
	// liveLogWait is for a log that may stay silent for hours.
	liveLogWait time.Duration = 0
)

// newLogMerger returns an empty set of logs for a request. They end with close, or with ctx.
func newLogMerger(ctx context.Context, request *api.LogsRequest) *logMerger {
	m := &logMerger{entries: make(chan []logEntry, 1), access: request.Access, filtered: request.Filter != nil}
	m.ctx, m.cancel = context.WithCancel(ctx)
	m.merge.At = func(e logEntry) time.Time { return e.at }
	if request.Follow { // otherwise all logs end, and the merge waits for each of them
		m.merge.Patience = reorderWindow
	}
	return m
}

// merged returns the channel with the entries to send next. Merging starts at the first call, so that none of the logs
// that were added before overtakes the older lines of another.
func (m *logMerger) merged() <-chan []logEntry {
	m.start.Do(func() { m.running.Go(m.pump) })
	return m.entries
}

func (m *logMerger) pump() {
	for {
		all, err := m.merge.Next(m.ctx)
		if err != nil {
			return
		}
		select {
		case m.entries <- all:
		case <-m.ctx.Done(): // the loop ends when Next fails
		}
	}
}

func (m *logMerger) close() {
	m.cancel()
	m.running.Wait()
}

// add adds the log of a node, which read passes to emit. wait is finiteLogWait or liveLogWait.
func (m *logMerger) add(
	wait time.Duration, read func(ctx context.Context, emit func(*api.LogBatch) error) error,
) *nodeLog {
	added := &nodeLog{}
	m.openLogs++
	s := m.merge.AwaitedStream(wait)
	m.running.Go(func() {
		defer s.Close()
		var last time.Time // problems and the end have no time of their own, and follow the line before them
		err := read(m.ctx, func(b *api.LogBatch) error {
			for _, l := range b.Lines {
				last = l.Time.AsTime()
				if err := s.Put(m.ctx, logEntry{at: last, line: l}); err != nil {
					return err
				}
			}
			if b.Error == "" {
				return nil
			}
			return s.Put(m.ctx, logEntry{at: last, problem: b.Error})
		})
		_ = s.Put(m.ctx, logEntry{at: last, endOf: added, err: err}) // it fails if nobody reads any more
	})
	return added
}

// send sends entries in as few batches as possible, and counts the logs that end. It stops at one that has ended with
// an error.
func (m *logMerger) send(all []logEntry, out func(*api.LogBatch) error) error {
	var lines []*api.LogLine
	flush := func(problem string) error {
		if len(lines) == 0 && problem == "" {
			return nil
		}
		b := &api.LogBatch{Lines: lines, Error: problem, Access: m.access, Filtered: m.filtered}
		lines = nil
		return out(b)
	}
	for _, e := range all {
		if e.line != nil {
			lines = append(lines, e.line)
			continue
		}
		if e.endOf != nil {
			e.endOf.isSent = true
			m.openLogs--
		}
		if err := flush(e.problem); err != nil {
			return err
		}
		if e.err != nil {
			return e.err
		}
	}
	return flush("")
}
