package logfilter

import (
	"bytes"
	"errors"
	"time"

	"orch/agent/task"
	"orch/engine/api"
)

type (
	// Source reads a log and passes its lines, whose bytes are only valid during the call, until that returns an error.
	Source func(task.LogOptions, Emit) error
	// Emit takes a line.
	Emit func(task.Line) error
)

// errPastEnd ends a Source before the end of its log.
var errPastEnd = errors.New("no later line is selected")

// Read passes the lines of a log that f selects to emit. opt.Tail counts only these.
func Read(f *api.LogFilter, opt task.LogOptions, read Source, emit Emit) error {
	if f == nil {
		return read(opt, emit)
	}
	filter, err := New(f)
	if err != nil {
		return err
	}
	var known end
	if opt.Tail >= 0 {
		known, err = filter.newest(opt, read, emit)
		if err != nil || !opt.Follow {
			return err
		}
		// A second read follows the log from where the first one has ended.
		if !known.at.IsZero() {
			opt.Since = known.at
		}
		opt.Tail = -1
	}
	return each(opt, read, func(l task.Line) error {
		// Since is inclusive, so the second read repeats the lines with the last time of the first.
		if known.lines > 0 && l.Time.Equal(known.at) {
			known.lines--
			return nil
		}
		return filter.pass(l, emit)
	})
}

// end is how far a log was read: the time of the last line, and how many lines have had exactly that time.
type end struct {
	at    time.Time
	lines int
}

// newest passes the last opt.Tail lines that are selected. It reads the whole log, because the source's own Tail would
// also count the lines that the filter drops.
func (f *Filter) newest(opt task.LogOptions, read Source, emit Emit) (end, error) {
	var known end
	var last []task.Line
	maxLines := opt.Tail
	opt.Tail, opt.Follow = -1, false
	err := each(opt, read, func(l task.Line) error {
		if !l.Time.Equal(known.at) {
			known = end{at: l.Time}
		}
		known.lines++
		return f.pass(l, func(l task.Line) error {
			l.Text = bytes.Clone(l.Text)
			last = append(last, l)
			if len(last) > maxLines {
				last = last[1:]
			}
			return nil
		})
	})
	for _, l := range last { // even if the log broke off
		if err := emit(l); err != nil {
			return known, err
		}
	}
	return known, err
}

// each reads a log as long as lines may be selected.
func each(opt task.LogOptions, read Source, do Emit) error {
	err := read(opt, do)
	if errors.Is(err, errPastEnd) {
		return nil
	}
	return err
}

// pass passes a line if it is selected, and returns errPastEnd if no later one is.
func (f *Filter) pass(l task.Line, emit Emit) error {
	switch {
	case f.Selects(l.Time, l.Text):
		return emit(l)
	case f.IsPastEnd(l.Time):
		return errPastEnd
	}
	return nil
}
