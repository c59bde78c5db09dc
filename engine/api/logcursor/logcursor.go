// Package logcursor lets the reader of merged logs continue after an interruption, without a gap or a repeated line.
package logcursor

import (
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/engine/api"
)

// overlap is how far the log of one task may lag behind the others, by its node's clock or its connection.
const overlap = time.Minute

// Cursor is how far logs were read. It is for one goroutine.
type Cursor struct {
	since      *timestamppb.Timestamp
	tail       int32
	started    time.Time
	read, skip map[source]time.Time // of the newest line: now, and when the logs were opened
}

type source struct{ task, stream string }

// New returns the cursor of a request; tail is negative for all lines.
func New(since *timestamppb.Timestamp, tail int32) *Cursor {
	return &Cursor{since: since, tail: tail, read: map[source]time.Time{}}
}

// Open returns what to ask for: at first what New has got, and later what may be missing.
func (c *Cursor) Open(now time.Time) (since *timestamppb.Timestamp, tail int32) {
	c.skip = maps.Clone(c.read)
	if c.started.IsZero() || len(c.read) == 0 && c.tail != 0 {
		c.started = now
		return c.since, c.tail
	}
	bounds := []time.Time{c.since.AsTime()}
	if c.tail == 0 {
		bounds = append(bounds, c.started)
	}
	for _, at := range c.read {
		bounds = append(bounds, at.Add(-overlap))
	}
	return timestamppb.New(slices.MaxFunc(bounds, time.Time.Compare)), -1
}

// Advance removes the lines from a batch that were read before.
func (c *Cursor) Advance(b *api.LogBatch) {
	b.Lines = slices.DeleteFunc(b.Lines, func(l *api.LogLine) bool {
		from, at := source{l.TaskId, l.Stream}, l.Time.AsTime()
		if last, known := c.skip[from]; known && !at.After(last) {
			return true
		}
		if at.After(c.read[from]) { // the lines of an earlier task with the same id may arrive late
			c.read[from] = at
		}
		return false
	})
}
