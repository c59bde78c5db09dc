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
	since   *timestamppb.Timestamp // as in the original request
	tail    int32                  // as in the original request
	started time.Time              // when the original request was last sent
	read    map[source]time.Time   // the time of the newest line that was read
	skip    map[source]time.Time   // read as it was at the last Open; lines up to these times are repeats
}

type source struct{ task, stream string }

// New returns the cursor of a request; tail is negative for all lines.
func New(since *timestamppb.Timestamp, tail int32) *Cursor {
	return &Cursor{since: since, tail: tail, read: map[source]time.Time{}}
}

// Open returns the arguments for the next request: at first the original ones, and after an interruption those that
// cover all lines that may be missing.
func (c *Cursor) Open(now time.Time) (since *timestamppb.Timestamp, tail int32) {
	c.skip = maps.Clone(c.read)
	onlyNewLines := c.tail == 0
	// Until a line has arrived, the original request can be repeated. But one for only new lines would miss those that
	// were written during the interruption.
	canRepeat := len(c.read) == 0 && !onlyNewLines
	if c.started.IsZero() || canRepeat {
		c.started = now
		return c.since, c.tail
	}
	// Request all lines from the latest of these bounds on. Advance drops those that arrive twice.
	bounds := []time.Time{c.since.AsTime()}
	if onlyNewLines {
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
