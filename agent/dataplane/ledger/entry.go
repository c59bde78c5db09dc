package ledger

import (
	"cmp"
	"time"

	"orch/internal/traffic"
)

// Entry is a request in a ledger. The zero value records nothing. Its methods are safe for concurrent use.
type Entry struct {
	ledger *Ledger // its mutex guards the fields below

	record   *record
	begunAt  time.Time
	second   int32
	outcome  Outcome
	isPaused bool // it is counted nowhere
}

// Set records the outcome of a request. A later call corrects it, as when a response breaks off. why is the reason for
// a failure that the client has seen, or "".
func (e *Entry) Set(outcome Outcome, why string, now time.Time) {
	if e.ledger == nil {
		return
	}
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	if e.isPaused {
		e.enter(now)
	}
	if outcome == Served && now.Sub(e.begunAt) >= traffic.HangTime {
		outcome = slow
	}
	e.record.lastFailure = cmp.Or(why, e.record.lastFailure)
	if s := e.record.find(e.second); s != nil {
		s.counts[e.outcome]--
		s.counts[outcome]++
	}
	e.outcome = outcome
}

// Pause takes an open request out of the ledger while it waits for its own client, as in a slow upload.
func (e *Entry) Pause() {
	if e.ledger == nil {
		return
	}
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	if e.outcome != open || e.isPaused {
		return
	}
	e.isPaused = true
	if s := e.record.find(e.second); s != nil {
		s.counts[open]--
	}
}

// Resume enters a paused request again, as if it began now.
func (e *Entry) Resume(now time.Time) {
	if e.ledger == nil {
		return
	}
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	if e.isPaused {
		e.enter(now)
	}
}

// Waited returns how long the request has waited for its task since it began or was last paused.
func (e *Entry) Waited(now time.Time) time.Duration {
	if e.ledger == nil {
		return 0
	}
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	if e.isPaused {
		return 0
	}
	return now.Sub(e.begunAt)
}

// enter counts the request as open; the ledger's mutex is held.
func (e *Entry) enter(now time.Time) {
	s := e.record.advanceTo(int32(now.Sub(e.ledger.epoch) / time.Second))
	s.counts[open]++
	e.second = s.number
	e.begunAt = now
	e.isPaused = false
}
