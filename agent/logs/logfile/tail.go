package logfile

import (
	"time"

	"orch/agent/task"
)

// tail passes lines on to emit. Until flush it holds them back, and flush emits only
// the last keep of them.
type tail struct {
	keep    int // negative: all
	since   time.Time
	emit    func(task.Line) error
	held    []task.Line
	flushed bool
}

func (t *tail) add(l task.Line) error {
	if l.Time.Before(t.since) {
		return nil
	}
	if t.flushed || t.keep < 0 {
		return t.emit(l)
	}
	t.held = append(t.held, l)
	// Old lines are dropped in batches, so that the others aren't copied for each new one.
	const minBatch = 1024
	if len(t.held) > 2*t.keep+minBatch {
		t.held = append([]task.Line(nil), t.held[len(t.held)-t.keep:]...)
	}
	return nil
}

func (t *tail) flush() error {
	t.flushed = true
	if t.keep < 0 {
		return nil
	}
	for _, l := range t.held[max(0, len(t.held)-t.keep):] {
		if err := t.emit(l); err != nil {
			return err
		}
	}
	t.held = nil
	return nil
}
