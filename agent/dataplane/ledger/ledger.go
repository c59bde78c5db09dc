// Package ledger records what becomes of the requests that a proxy sends to each task, for package traffic to judge.
//
// A request is entered under the second in which it began, so one that hangs shows while it does. Only seconds with
// requests take room, and none expires with time. So a busy task's record covers five minutes, and a quiet one's hours.
package ledger

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"orch/internal/traffic"
)

const (
	// maxSeconds is how many seconds with requests are kept for each task.
	maxSeconds = 302
	// maxTasks is how many tasks are kept. Beyond that, the one without requests for the longest time is removed.
	maxTasks = 1024
)

// Task identifies where a request was sent.
type Task struct{ Service, Version, ID string }

// Outcome is what has become of a request; see api.TrafficSecond.
type Outcome uint8

// The outcomes of a request.
const (
	open Outcome = iota
	slow
	Served
	Failed
	Refused
	Abandoned
	Withdrawn // it says nothing about the task, as when its client has left at once
)

// Ledger holds the records of tasks. The zero value is ready, and it is safe for concurrent use.
type Ledger struct {
	mu      sync.Mutex
	epoch   time.Time // seconds are numbered from here, so that setting the clock changes nothing
	records map[Task]*record
}

type record struct {
	seconds     []second // oldest first, and never empty
	lastFailure string
}

type second struct {
	number int32
	counts [Withdrawn + 1]uint32 // by Outcome
}

// Entry is a request in a ledger. The zero value records nothing.
type Entry struct {
	ledger  *Ledger
	record  *record
	begunAt time.Time
	second  int32
	outcome Outcome
}

// Begin enters a request that is sent to a task now. It is open until the caller sets its outcome.
func (l *Ledger) Begin(task Task, now time.Time) Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records == nil {
		l.epoch, l.records = now, map[Task]*record{}
	}
	r := l.recordOf(task)
	// A request that another has overtaken on its way to the mutex joins the later second.
	if number := int32(now.Sub(l.epoch) / time.Second); len(r.seconds) == 0 || number > r.newest().number {
		if len(r.seconds) == maxSeconds {
			r.seconds = slices.Delete(r.seconds, 0, 1)
		}
		r.seconds = append(r.seconds, second{number: number})
	}
	r.newest().counts[open]++
	return Entry{ledger: l, record: r, begunAt: now, second: r.newest().number}
}

func (l *Ledger) recordOf(task Task) *record {
	if r := l.records[task]; r != nil {
		return r
	}
	if len(l.records) >= maxTasks {
		stalest := slices.MinFunc(slices.Collect(maps.Keys(l.records)), func(a, b Task) int {
			return cmp.Compare(l.records[a].newest().number, l.records[b].newest().number)
		})
		delete(l.records, stalest)
	}
	r := &record{}
	l.records[task] = r
	return r
}

func (r *record) newest() *second { return &r.seconds[len(r.seconds)-1] }

// Set records the outcome of a request. A later call corrects it, as when a response breaks off. why is the reason for
// a failure that the client has seen, or "".
func (e *Entry) Set(outcome Outcome, why string, now time.Time) {
	if e.ledger == nil {
		return
	}
	if outcome == Served && now.Sub(e.begunAt) >= traffic.HangTime {
		outcome = slow
	}
	e.ledger.mu.Lock()
	defer e.ledger.mu.Unlock()
	e.record.lastFailure = cmp.Or(why, e.record.lastFailure)
	seconds := e.record.seconds
	for i := len(seconds) - 1; i >= 0; i-- { // it is nearly always the last one
		if seconds[i].number == e.second {
			seconds[i].counts[e.outcome]--
			seconds[i].counts[outcome]++
			break
		}
	}
	e.outcome = outcome
}
