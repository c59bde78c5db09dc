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

// Special values of a request's tail.
const (
	allLines     = -1
	onlyNewLines = 0
)

// Cursor is how far logs were read. It is for one goroutine.
type Cursor struct {
	since   *timestamppb.Timestamp // as in the original request
	tail    int32                  // as in the original request
	started time.Time              // when the original request was last sent
	newest  map[source]time.Time   // of the lines that were read
	// repeatsUntil is newest as it was at the last Open. Comparing with newest itself would drop the second of two
	// lines with the same time.
	repeatsUntil map[source]time.Time
}

type source struct{ task, stream string }

// New returns the cursor of a request; tail is negative for all lines.
func New(since *timestamppb.Timestamp, tail int32) *Cursor {
	return &Cursor{since: since, tail: tail, newest: map[source]time.Time{}}
}

// Open returns the arguments for the next request: at first the original ones, and after an interruption those that
// cover all lines that may be missing.
func (c *Cursor) Open(now time.Time) (since *timestamppb.Timestamp, tail int32) {
	c.repeatsUntil = maps.Clone(c.newest)
	isFirst := c.started.IsZero()
	// Until a line has arrived, the original request can be repeated. But one for only new lines would miss those that
	// were written during the interruption.
	canRepeat := len(c.newest) == 0 && c.tail != onlyNewLines
	if isFirst || canRepeat {
		c.started = now
		return c.since, c.tail
	}
	return timestamppb.New(c.earliestMissing()), allLines
}

// earliestMissing returns the time from which lines may be missing. If the newest line of any task is from 12:05, all
// others have delivered theirs up to 12:04. It never returns a time that the original request has excluded.
func (c *Cursor) earliestMissing() time.Time {
	bounds := []time.Time{c.since.AsTime()}
	if c.tail == onlyNewLines {
		bounds = append(bounds, c.started)
	}
	for _, at := range c.newest {
		bounds = append(bounds, at.Add(-overlap))
	}
	return slices.MaxFunc(bounds, time.Time.Compare)
}

// Advance removes the lines from a batch that were read before.
func (c *Cursor) Advance(b *api.LogBatch) {
	b.Lines = slices.DeleteFunc(b.Lines, func(l *api.LogLine) bool {
		from, at := source{l.TaskId, l.Stream}, l.Time.AsTime()
		if last, known := c.repeatsUntil[from]; known && !at.After(last) {
			return true
		}
		if at.After(c.newest[from]) { // the lines of an earlier task with the same id may arrive late
			c.newest[from] = at
		}
		return false
	})
}
