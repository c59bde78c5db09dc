// Package span reads durations that may begin with a number of days, writes short ones, and compares times.
package span

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// Day is 24 hours, whatever the clocks of a time zone do.
const Day = 24 * time.Hour

// Parse is time.ParseDuration with whole days in front, as in "7d" or "1d12h".
func Parse(text string) (time.Duration, error) {
	number, rest, hasDays := strings.Cut(text, "d")
	if !hasDays {
		return time.ParseDuration(text)
	}
	invalid := fmt.Errorf("invalid duration %q", text)
	days, err := strconv.ParseUint(number, 10, 16)
	if err != nil || strings.ContainsAny(rest, "+-") {
		return 0, invalid
	}
	d := time.Duration(days) * Day
	if rest == "" {
		return d, nil
	}
	more, err := time.ParseDuration(rest)
	if err != nil || more > math.MaxInt64-d {
		return 0, invalid
	}
	return d + more, nil
}

// Format is Duration.String without the zeros at its end: "15m", not "15m0s".
func Format(d time.Duration) string { return Shorten(d.String()) }

// Shorten is Format for a duration that is already text.
func Shorten(text string) string { return strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(text) }

// Coarse returns a duration in its largest unit: "5s", "3m", "2h", "4d". A negative one is "0s".
func Coarse(d time.Duration) string {
	d = max(d, 0)
	switch {
	case d < time.Minute:
		return fmt.Sprintf("%ds", int(d.Seconds()))
	case d < time.Hour:
		return fmt.Sprintf("%dm", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", int(d.Hours()))
	}
	return fmt.Sprintf("%dd", int(d.Hours()/24))
}

// Earlier returns the earlier of two times, of which zero is never.
func Earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
