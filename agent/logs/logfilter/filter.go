// Package logfilter selects the lines of a log that an operator wants to see.
package logfilter

import (
	"fmt"
	"regexp"
	"time"

	"orch/engine/api"
)

// Filter selects lines of one log. Its methods must be called with the lines in their order.
type Filter struct {
	until time.Time      // zero: no limit
	grep  *regexp.Regexp // nil: every text
	least Level          // Unknown: every line
	last  Level          // of the newest line that has one
}

// New returns a filter for one log. The zero filter, or nil, selects all lines.
func New(f *api.LogFilter) (*Filter, error) {
	out := &Filter{least: levels[f.GetLevel()]}
	if f.GetLevel() != "" && out.least == Unknown {
		return nil, fmt.Errorf("there is no level %q", f.Level)
	}
	if f.GetUntil() != nil {
		out.until = f.Until.AsTime()
	}
	if f.GetGrep() != "" {
		var err error
		if out.grep, err = regexp.Compile(f.Grep); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Selects reports whether a line is selected. A line without a level has that of the line before it, as in a stack
// trace.
func (f *Filter) Selects(at time.Time, text []byte) bool {
	if f.least != Unknown {
		if l := LevelOf(text); l != Unknown {
			f.last = l
		}
		if f.last < f.least {
			return false
		}
	}
	return !f.IsPastEnd(at) && (f.grep == nil || f.grep.Match(text))
}

// IsPastEnd reports whether neither a line of this time nor any later one is selected.
func (f *Filter) IsPastEnd(at time.Time) bool { return !f.until.IsZero() && !at.Before(f.until) }
