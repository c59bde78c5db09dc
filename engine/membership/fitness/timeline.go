package fitness

import "time"

// DoubtFor is how long an engine has to run with a clock that has leapt before it believes that clock.
const DoubtFor = 24 * time.Hour

// furtherLeap is the size of another leap that makes that time start over. Smaller ones don't, or nothing would ever
// expire on a machine that runs for a few hours each week.
const furtherLeap = 30 * 24 * time.Hour

// Timeline follows an engine's clock, to notice when that leaps. To an engine, a clock that jumps ahead looks the same
// as a long pause, so both count as a leap.
//
// Say an engine is started after a month. Expected is still the moment when it stopped, so Leap is a month. It stays so
// until Doubted reaches DoubtFor, and then the timeline starts over at the clock's time.
type Timeline struct {
	// Expected is what the clock would show without the leap.
	Expected time.Time `json:"expected"`
	// Doubted is how long the engine has run since the leap.
	Doubted time.Duration `json:"doubted_ns,omitempty"`
	// Leap is how far the clock was last ahead of Expected.
	Leap time.Duration `json:"leap_ns,omitempty"`
}

// Advance returns the timeline after the engine has run for some time, and its clock shows now. Its Leap is 0 if the
// clock is believed. A leap of up to tolerance is believed at once.
func (t Timeline) Advance(ran time.Duration, now time.Time, tolerance time.Duration) Timeline {
	now = now.Round(0) // the monotonic clock doesn't leap
	next := Timeline{Expected: t.Expected.Add(ran), Doubted: t.Doubted + ran}
	next.Leap = now.Sub(next.Expected)
	if hasLeaptAgain := (next.Leap - t.Leap).Abs() > furtherLeap; hasLeaptAgain {
		next.Doubted = 0
	}
	if next.Leap.Abs() > tolerance && next.Doubted < DoubtFor {
		return next
	}
	return Timeline{Expected: now} // the clock is believed
}
