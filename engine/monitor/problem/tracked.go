package problem

import (
	"time"

	"orch/engine/api"
)

// trackedProblem is what a Watch remembers of a problem from one examination to the next.
type trackedProblem struct {
	sighting           // the latest
	isPresent     bool // the last examination has found it
	wasRaised     bool // it has a row, or has had one
	isDueAgain    bool // its acknowledgement has lapsed, and it hasn't been raised since
	firstSeen     time.Time
	lastSeen      time.Time
	unreportedFor time.Duration // how long it has been there without a row, or worse than its row says
	endDelay      time.Duration // how long it has to be gone to end; this grows if it flaps

	lastInPlannedOutage time.Time // zero if it never was part of one, or has been gone since
}

// update records that a problem is there now. row is its open row or nil, and previous is the time of the examination
// before this one.
func (t *trackedProblem) update(current sighting, row *api.Problem, previous, now time.Time) {
	if !t.isPresent {
		t.noteReturn(current, now)
	}
	if current.isSilenced {
		t.restart(now)
	} else if !current.isWorseThan(row) {
		t.unreportedFor = 0
	} else if current.countsTowardNotice() {
		t.unreportedFor += now.Sub(previous)
		if !t.wasRaised { // otherwise operators may already know of the earlier crashes
			t.unreportedFor = max(t.unreportedFor, current.crashingFor(now))
		}
	}
	t.sighting = current
	t.lastSeen = now
}

// told returns the open row of a problem, or nil if it has to be raised as if it had none.
func (t *trackedProblem) told(open *api.Problem) *api.Problem {
	if t.isDueAgain {
		return nil
	}
	return open
}

// noteReturn accounts for the time in which a problem was gone.
func (t *trackedProblem) noteReturn(current sighting, now time.Time) {
	gap := now.Sub(t.lastSeen)
	if t.isFlapping(current, gap) {
		t.endDelay = min(max(t.endDelay, 2*gap), maxEndDelay) // so that the next such gap doesn't end it
	}
	if gap > maxGap { // across a shorter gap, the times add up
		t.restart(now)
	}
}

// isFlapping reports whether the return of a problem after a gap is a sign that it comes and goes.
func (t *trackedProblem) isFlapping(current sighting, gap time.Duration) bool {
	previous := t.sighting
	if previous.Code != current.Code {
		return false // it is another problem with the same row
	}
	if previous.Planned || current.Planned {
		return false // one of the two is expected, as while a service starts
	}
	if t.wasRaised {
		return true
	}
	// It was never raised, so it only counts as flapping if it was well on its way. Otherwise a moment of trouble would
	// delay the end of a later problem.
	return gap <= maxGap && t.unreportedFor >= Notice/2
}

// restart lets the time for which a problem has lasted count from 0 again.
func (t *trackedProblem) restart(now time.Time) {
	t.firstSeen = now
	t.unreportedFor = 0
}

// isWorseThan reports whether a sighting is news to those who were told a row, which may be nil.
func (s sighting) isWorseThan(row *api.Problem) bool {
	if row == nil || s.Severity > severityOf(row) {
		return true
	}
	return row.Caused && !s.hasOutsideCause // its cause has recovered and it hasn't, so it needs an alarm of its own
}

// countsTowardNotice reports whether the time for which a problem shows like this brings it closer to being raised.
func (s sighting) countsTowardNotice() bool {
	if s.hasNoEvent {
		return false
	}
	// A planned problem has its own, longer wait, which raiseTiming measures from firstSeen. The exception is a task
	// that doesn't listen on its port. Its program may only be slow to start, so its finding is planned until a client
	// fails. It should then be raised without another full wait.
	return !s.Planned || s.Code == CodeNotListening
}

// crashingFor returns how long a service's only task has kept crashing, or 0. It takes several crashes to become a
// finding, but clients have failed since the first one, so that time counts toward Notice.
func (s sighting) crashingFor(now time.Time) time.Duration {
	hasCause := s.cause != Subject{} // it must not be raised before its cause is
	if s.firstCrash.IsZero() || hasCause {
		return 0
	}
	return now.Sub(s.firstCrash)
}

// timing says whether it is time to raise a problem, or to end it.
type timing int

const (
	notYet         timing = iota
	onlyWithOthers        // it may come early, in order to share a message
	rightNow
)

// raiseTiming says when to raise a problem. row is its open row, or nil.
func (t *trackedProblem) raiseTiming(row *api.Problem, now time.Time) timing {
	if !t.isPresent {
		return notYet
	}
	// A planned problem is raised once if it takes too long. Any other is raised again whenever it gets worse.
	if t.Planned {
		if row == nil && !t.hasNoEvent && now.Sub(t.firstSeen) >= PlannedNotice {
			return rightNow
		}
		return notYet
	}
	switch {
	case t.unreportedFor >= Notice:
		return rightNow
	case t.unreportedFor >= joinNotice:
		return onlyWithOthers
	}
	return notYet
}

// endTiming says when to end a problem with an open row.
func (t *trackedProblem) endTiming(row *api.Problem, events eventIndex, now time.Time) timing {
	switch goneFor := now.Sub(t.lastSeen); {
	case goneFor >= t.endDelay || events.endOf(row) != nil:
		return rightNow
	case goneFor >= t.endDelay-earlyEnd:
		return onlyWithOthers
	}
	return notYet
}
