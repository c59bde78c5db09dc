package cli

import (
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"orch/internal/span"
)

// Moment is the value of a flag that takes a time: a duration before now, such as 10m, or a time of this machine's
// zone, such as 15:04 (today) or 2006-01-02T15:04:05. A time with a date may end with a zone, such as UTC or +01:00.
// The zero value is no time.
type Moment struct {
	time.Time
	text string
}

// layouts are the ways to write a time.
var layouts = []string{
	time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateTime, "2006-01-02 15:04", time.DateOnly,
}

// offsetLayouts are the ways to write a zone as a number after one of the layouts.
var offsetLayouts = []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07"}

// Set implements pflag.Value.
func (m *Moment) Set(text string) error {
	now := time.Now()
	m.text = text
	if d, err := span.Parse(text); err == nil && d >= 0 {
		m.Time = now.Add(-d)
		return nil
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		if t, err := time.Parse(layout, text); err == nil {
			m.Time = time.Date(now.Year(), now.Month(), now.Day(), t.Hour(), t.Minute(), t.Second(), 0, time.Local)
			return nil
		}
	}
	for _, layout := range layouts {
		if t, ok := parseWithZone(layout, text, time.Local); ok {
			m.Time = t
			return nil
		}
	}
	return errors.New("write how long ago, such as 10m or 7d, or a time, such as 15:04 or 2006-01-02T15:04:05, " +
		"which may end with UTC or an offset like +01:00")
}

// parseWithZone parses a time that has a layout, and perhaps a zone after it.
func parseWithZone(layout, text string, local *time.Location) (time.Time, bool) {
	if t, err := time.ParseInLocation(layout, text, local); err == nil {
		return t, true
	}
	if layout == time.DateOnly {
		return time.Time{}, false // in 2026-03-02-14:00, the end is hardly meant as an offset
	}
	for _, offset := range offsetLayouts {
		if t, err := time.Parse(layout+offset, text); err == nil {
			return t, true
		}
	}
	t, err := time.ParseInLocation(layout+" MST", text, local)
	// Go reads the name of any other zone as UTC, which would be hours off.
	isKnownZone := t.Location() == time.UTC || t.Location() == local
	return t, err == nil && isKnownZone
}

// String implements pflag.Value.
func (m *Moment) String() string { return m.text }

// Type implements pflag.Value.
func (m *Moment) Type() string { return "time" }

// Timestamp returns the time, or nil if the flag is unset.
func (m *Moment) Timestamp() *timestamppb.Timestamp {
	if m.IsZero() {
		return nil
	}
	return timestamppb.New(m.Time)
}
