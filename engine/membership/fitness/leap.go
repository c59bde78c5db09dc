package fitness

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"os"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/state"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// If a host's clock jumped a year ahead, the leader would delete the trash and most backups as expired. So each engine
// compares its clock with the time that should have passed (timeline.go). A large difference is a leap. The engine then
// doubts its clock until it has run with it for a day, or until the clock is set right.

// saveClockEvery is the interval at which an engine stores its timeline.
const saveClockEvery = 10 * time.Minute

// Clock knows whether this engine believes its host's clock. While it doesn't, nothing expires.
type Clock struct {
	Corrected wake.Signal // set when the leader's loops have to start over, see isCorrection

	file   string
	logger *slog.Logger

	mu       sync.Mutex
	timeline Timeline
	at       time.Time // when timeline was advanced, with a monotonic reading
}

// Advance returns the timeline at a result of time.Now.
func (c *Clock) Advance(now time.Time) Timeline {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timeline = c.timeline.Advance(now.Sub(c.at), now, state.ClockTolerance)
	c.at = now
	return c.timeline
}

// IfBelieved wraps the decision of a leader's loop. The result calls next while the clock is believed. Otherwise it
// calls instead, or does nothing if that is nil.
func (c *Clock) IfBelieved(next, instead loop.Next) loop.Next {
	return func(v state.View, now time.Time) ([]*api.Command, time.Time) {
		switch {
		case c.Advance(now).Leap == 0:
			return next(v, now)
		case instead != nil:
			return instead(v, now)
		}
		return nil, time.Time{} // Corrected restarts the loops once the clock is believed
	}
}

// Doubt returns why the clock isn't believed, or "" if it is.
func (c *Clock) Doubt() string {
	t := c.Advance(time.Now())
	days := math.Round(t.Leap.Abs().Hours() / 24)
	hoursLeft := math.Ceil((DoubtFor - t.Doubted).Hours())
	held := fmt.Sprintf("the trash, backups, images and previews don't expire for another %.0fh", hoursLeft)
	switch {
	case t.Leap > 0:
		return fmt.Sprintf("it was off for %.0fd, or its clock has jumped ahead; in case the clock is wrong, %s",
			days, held)
	case t.Leap < 0:
		return fmt.Sprintf("its clock was set back by %.0fd; in case it is wrong, scheduled backups wait, and %s",
			days, held)
	}
	return ""
}

// OpenClock continues the timeline in a file. Without one, the host's certificate shows whether it was off for long.
func OpenClock(file string, leaf *x509.Certificate, logger *slog.Logger) *Clock {
	c := &Clock{file: file, logger: logger, at: time.Now()}
	b, err := os.ReadFile(c.file)
	if err == nil {
		if err = json.Unmarshal(b, &c.timeline); err == nil {
			return c
		}
	}
	if !errors.Is(err, os.ErrNotExist) {
		c.logger.Warn("cannot read when this engine last ran; going by its certificate", "error", err)
	}
	c.timeline = Timeline{Expected: c.at.Round(0)} // without the monotonic reading, which would hide leaps
	// A running engine renews its certificate in time. If that isn't valid now, count the leap from when it was issued.
	if c.at.After(leaf.NotAfter) || c.at.Before(leaf.NotBefore) {
		c.timeline.Expected = leaf.NotBefore
	}
	return c
}

// Watch follows the clock until ctx ends. It stores the timeline, and reports a leap once this engine leads.
func (c *Clock) Watch(ctx context.Context, leads func() bool, report func(doubt string)) {
	var (
		savedAt      time.Time
		previousLeap time.Duration
		isReported   bool
	)
	for ctx.Err() == nil {
		t := c.Advance(time.Now())
		corrected := isCorrection(previousLeap, t.Leap)
		previousLeap = t.Leap
		if corrected {
			c.Corrected.Set()
			isReported = false
		}
		// One period of doubt is reported once, even if the clock leaps further ahead during it.
		if t.Leap != 0 && !isReported && leads() {
			c.logger.Warn("this engine doubts its clock", "reason", c.Doubt())
			report(c.Doubt())
			isReported = true
		}
		if corrected || time.Since(savedAt) >= saveClockEvery {
			if err := c.save(t); err != nil {
				c.logger.Warn("cannot record that this engine runs", "error", err)
			}
			savedAt = time.Now()
		}
		wake.Sleep(ctx, wake.Aligned(time.Second))
	}
}

// isCorrection reports whether a change of Timeline.Leap invalidates the times for which the leader's loops wait. Once
// the clock is believed again, loops that did nothing have work. After it was set back, their deadlines are too far
// away.
func isCorrection(before, after time.Duration) bool {
	isBelievedAgain := before != 0 && after == 0
	wasSetBack := after < before-state.ClockTolerance
	return isBelievedAgain || wasSetBack
}

func (c *Clock) save(t Timeline) error {
	b, err := json.Marshal(t)
	if err != nil {
		return err
	}
	return atomicfile.WriteFile(c.file, b, 0o600)
}
