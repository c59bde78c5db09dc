package clusterapi

import (
	"context"
	"sync"
	"time"

	"orch/engine/api"
	"orch/internal/timeline"
)

// nodeLogs merges the logs of several nodes by time. Its user adds the first logs, calls start, and then passes
// whatever arrives on entries to send, until open is 0. Each log is read by a goroutine of its own, but add and send
// must be called from a single one.
type nodeLogs struct {
	access, filtered bool // of the batches that are sent
	open             int  // how many logs were added whose end hasn't been sent yet

	merge   timeline.Merge[entry]
	entries chan []entry // in their order
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// entry is a line of a node's log, a problem with it, or its end.
type entry struct {
	at      time.Time
	line    *api.LogLine
	problem string
	end     bool
	err     error // of the end
}

// patience is how long a line waits for older ones of other nodes, if new lines are followed.
const patience = 100 * time.Millisecond

// notAwaited is for a log that may stay silent, so that other lines wait no longer for it than patience.
const notAwaited time.Duration = 0

// mergeLogs returns an empty set of logs for a request. They end with close, or with ctx.
func mergeLogs(ctx context.Context, m *api.LogsRequest) *nodeLogs {
	n := &nodeLogs{entries: make(chan []entry, 1), access: m.Access, filtered: m.Filter != nil}
	n.ctx, n.cancel = context.WithCancel(ctx)
	n.merge.At = func(e entry) time.Time { return e.at }
	if m.Follow { // otherwise all logs end, and the merge waits for each of them
		n.merge.Patience = patience
	}
	return n
}

// start starts to merge. The first logs are added before, so that none overtakes the older lines of another.
func (n *nodeLogs) start() {
	n.running.Go(func() {
		for {
			all, err := n.merge.Next(n.ctx)
			if err != nil {
				return
			}
			select {
			case n.entries <- all:
			case <-n.ctx.Done(): // the loop ends when Next fails
			}
		}
	})
}

func (n *nodeLogs) close() {
	n.cancel()
	n.running.Wait()
}

// add adds the log of a node, which read passes to emit. Until awaited has elapsed from now, the other logs wait for
// its lines regardless of patience.
func (n *nodeLogs) add(awaited time.Duration, read func(ctx context.Context, emit func(*api.LogBatch) error) error) {
	n.open++
	s := n.merge.AwaitedStream(awaited)
	n.running.Go(func() {
		defer s.Close()
		var last time.Time // problems and the end have no time of their own, and follow the line before them
		err := read(n.ctx, func(b *api.LogBatch) error {
			for _, l := range b.Lines {
				last = l.Time.AsTime()
				if err := s.Put(n.ctx, entry{at: last, line: l}); err != nil {
					return err
				}
			}
			if b.Error == "" {
				return nil
			}
			return s.Put(n.ctx, entry{at: last, problem: b.Error})
		})
		_ = s.Put(n.ctx, entry{at: last, end: true, err: err}) // it fails if nobody reads any more
	})
}

// send sends entries in as few batches as possible, and counts the logs that end. It stops at one that has ended with
// an error.
func (n *nodeLogs) send(all []entry, out func(*api.LogBatch) error) error {
	var lines []*api.LogLine
	flush := func(problem string) error {
		if len(lines) == 0 && problem == "" {
			return nil
		}
		b := &api.LogBatch{Lines: lines, Error: problem, Access: n.access, Filtered: n.filtered}
		lines = nil
		return out(b)
	}
	for _, e := range all {
		if e.line != nil {
			lines = append(lines, e.line)
			continue
		}
		if e.end {
			n.open--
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
