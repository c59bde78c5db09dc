package fitness

import "time"

// DoubtFor is how long an engine has to run with a clock that has leapt before it believes that clock.
const DoubtFor = 24 * time.Hour

// Timeline follows an engine's clock, to notice when that leaps. To an engine, a clock that jumps ahead looks the same
// as a long pause, so both count as a leap.
type Timeline struct {
	// Expected is what the clock would show without the leap.
	Expected time.Time `json:"expected"`
	// Doubted is how long the engine has run since the leap.
	Doubted time.Duration `json:"doubted_ns,omitempty"`
}

// Advance returns the timeline after the engine has run for some time, and its clock shows now. It also returns how far
// the clock is ahead of what is expected, or 0 if it is believed. A leap of up to tolerance is believed at once.
func (t Timeline) Advance(ran time.Duration, now time.Time, tolerance time.Duration) (Timeline, time.Duration) {
	now = now.Round(0) // the monotonic clock doesn't leap
	t = Timeline{t.Expected.Add(ran), t.Doubted + ran}
	if leap := now.Sub(t.Expected); leap.Abs() > tolerance && t.Doubted < DoubtFor {
		return t, leap
	}
	return Timeline{Expected: now}, 0
}
