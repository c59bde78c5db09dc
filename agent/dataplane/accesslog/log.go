package accesslog

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"orch/internal/wake"
)

const (
	// maxWaiting is how many bytes of lines may wait to be written. Further lines are dropped.
	maxWaiting = 4 << 20
	// maxSpare is the largest buffer in bytes that is reused. There are two: one fills while the other is written.
	maxSpare = 256 << 10
	// flushEvery is how long lines are collected, to be written together.
	flushEvery = 100 * time.Millisecond
)

// Log writes entries in the background. Requests never wait for the disk: what can't be written is dropped, and a line
// says how much that was. It is safe for concurrent use.
type Log struct {
	to   io.Writer
	news wake.Signal

	mu      sync.Mutex
	waiting []byte
	spare   []byte // memory for the next lines, while others are written
	missing int    // dropped lines that no line mentions yet
}

// New returns a log that writes to a writer while Run runs.
func New(to io.Writer) *Log { return &Log{to: to} }

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// Add adds the entry of a request that ends now.
func (l *Log) Add(e *Entry) {
	line := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(line)
	line.Reset()
	e.Time = now()
	e.appendTo(line)
	l.mu.Lock()
	if len(l.waiting)+line.Len() <= maxWaiting {
		l.waiting = append(l.waiting, line.Bytes()...)
	} else {
		l.missing++
	}
	l.mu.Unlock()
	l.news.Set()
}

// Run writes until ctx ends, and then what is left.
func (l *Log) Run(ctx context.Context) {
	l.news.Each(ctx, func() {
		wake.Sleep(ctx, flushEvery)
		l.flush()
	})
	l.flush()
}

func (l *Log) flush() {
	l.mu.Lock()
	lines, missing := l.waiting, l.missing
	l.waiting = l.spare[:0]
	l.spare = nil
	l.missing = 0
	l.mu.Unlock()
	if missing > 0 {
		if _, err := l.to.Write(gap(missing)); err == nil {
			missing = 0
		}
	}
	if len(lines) > 0 {
		if n, err := l.to.Write(lines); err != nil {
			missing += bytes.Count(lines[n:], []byte("\n"))
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.missing += missing
	if cap(lines) <= maxSpare {
		l.spare = lines
	}
}

// gap returns the line that stands for missing ones.
func gap(lines int) []byte {
	var out bytes.Buffer
	encode(&out, &struct {
		Time    string `json:"time"`
		Missing int    `json:"missing_lines"`
		Error   string `json:"error"`
	}{now(), lines, fmt.Sprintf("%d requests are missing here: the disk was full or too slow", lines)})
	return out.Bytes()
}
