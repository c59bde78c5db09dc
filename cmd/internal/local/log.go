package local

import (
	"bytes"
	"io"
	"sync/atomic"
	"time"
)

const (
	logTimeout    = 200 * time.Millisecond // then a line is written in the background
	maxLogBacklog = 2000                   // lines that wait for a log that hangs; further ones are dropped
)

// logQueue keeps a log whose disk hangs from blocking every goroutine that logs. slog calls Write under a lock.
type logQueue struct {
	out     io.Writer
	backlog atomic.Int32
	last    chan struct{} // closed once the newest line is written
}

func (q *logQueue) Write(line []byte) (int, error) {
	if q.backlog.Load() >= maxLogBacklog {
		return len(line), nil
	}
	line = bytes.Clone(line) // slog reuses its buffer once Write has returned
	isFirst := q.backlog.Add(1) == 1
	// Each line has a goroutine, which waits for the previous line's, so that they stay in order.
	before := q.last
	done := make(chan struct{})
	q.last = done
	go func() {
		defer close(done)
		if !isFirst {
			<-before
		}
		_, _ = q.out.Write(line) // there is nowhere to report it
		q.backlog.Add(-1)
	}()
	if isFirst { // otherwise an earlier line has timed out, so waiting for this one is pointless
		select {
		case <-done:
		case <-time.After(logTimeout):
		}
	}
	return len(line), nil
}
