package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"orch/engine/api"
	"orch/engine/control/loop"
	"orch/engine/membership/datadir"
	"orch/engine/membership/fitness"
	"orch/engine/state"
	"orch/internal/atomicfile"
	"orch/internal/wake"
)

// saveClockEvery is the interval at which an engine stores its timeline.
const saveClockEvery = 10 * time.Minute

// clock knows whether this engine believes its host's clock. While it doesn't, nothing expires.
type clock struct {
	corrected wake.Signal // the leader's loops wait for times that no longer hold

	mu       sync.Mutex
	timeline fitness.Timeline
	at       time.Time // when timeline was advanced, with a monotonic reading
}

// advance returns the timeline at a result of time.Now.
func (c *clock) advance(now time.Time) fitness.Timeline {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timeline = c.timeline.Advance(now.Sub(c.at), now, state.ClockTolerance)
	c.at = now
	return c.timeline
}

// ifBelieved returns a decision that is next while the clock is believed, and otherwise instead, which may be nil.
func (c *clock) ifBelieved(next, instead loop.Next) loop.Next {
	return func(v state.View, now time.Time) ([]*api.Command, time.Time) {
		switch {
		case c.advance(now).Leap == 0:
			return next(v, now)
		case instead != nil:
			return instead(v, now)
		}
		return nil, time.Time{}
	}
}

// doubt returns why the clock isn't believed, or "" if it is.
func (c *clock) doubt() string {
	t := c.advance(time.Now())
	days, left := math.Round(t.Leap.Abs().Hours()/24), math.Ceil((fitness.DoubtFor - t.Doubted).Hours())
	held := fmt.Sprintf("the trash, backups, images and previews don't expire for another %.0fh", left)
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

func (e *Engine) clockFile() string { return filepath.Join(e.cfg.Folder.Dir, datadir.Clock) }

// openClock continues the stored timeline. Without one, the host's certificate shows whether it was off for long.
func (e *Engine) openClock() {
	e.clock.at = time.Now()
	b, err := os.ReadFile(e.clockFile())
	if err == nil {
		if err = json.Unmarshal(b, &e.clock.timeline); err == nil {
			return
		}
	}
	if !errors.Is(err, os.ErrNotExist) {
		e.cfg.Logger.Warn("cannot read when this engine last ran; going by its certificate", "error", err)
	}
	e.clock.timeline = fitness.Timeline{Expected: e.clock.at.Round(0)}
	if leaf := e.cfg.Wallet.Leaf(); e.clock.at.After(leaf.NotAfter) || e.clock.at.Before(leaf.NotBefore) {
		e.clock.timeline.Expected = leaf.NotBefore
	}
}

// watchClock follows the clock until ctx ends. It stores the timeline, and reports a leap once this engine leads.
func (e *Engine) watchClock(ctx context.Context) {
	var saved time.Time
	var before time.Duration
	for isReported := false; ctx.Err() == nil; wake.Sleep(ctx, wake.Aligned(fitEvery)) {
		t := e.clock.advance(time.Now())
		if t.Leap == 0 && before != 0 || t.Leap < before-state.ClockTolerance {
			e.clock.corrected.Set()
			isReported, saved = false, time.Time{}
		}
		if before = t.Leap; t.Leap != 0 && !isReported && e.serving.Load() {
			e.cfg.Logger.Warn("this engine doubts its clock", "reason", e.clock.doubt())
			e.noteEngine("engine.clock_jumped", e.id, true, e.clock.doubt())
			isReported = true
		}
		if time.Since(saved) < saveClockEvery {
			continue
		}
		b, err := json.Marshal(t)
		if err == nil {
			err = atomicfile.WriteFile(e.clockFile(), b, 0o600)
		}
		if saved = time.Now(); err != nil {
			e.cfg.Logger.Warn("cannot record that this engine runs", "error", err)
		}
	}
}
