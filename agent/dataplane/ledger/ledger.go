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

// Begin enters a request that is sent to a task now. It is open until the caller sets its outcome.
func (l *Ledger) Begin(task Task, now time.Time) Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.records == nil {
		l.epoch, l.records = now, map[Task]*record{}
	}
	e := Entry{ledger: l, record: l.recordOf(task)}
	e.enter(now)
	return e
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

// advanceTo returns the second for a request that begins.
func (r *record) advanceTo(number int32) *second {
	if len(r.seconds) > 0 {
		// A request that another has overtaken on its way to the mutex joins the later second.
		if number <= r.newest().number {
			return r.newest()
		}
		// An upload leaves an empty second behind with each pause, and must not push out a quiet task's past.
		if slices.Max(r.newest().counts[:]) == 0 {
			r.newest().number = number
			return r.newest()
		}
	}
	if len(r.seconds) == maxSeconds {
		r.seconds = slices.Delete(r.seconds, 0, 1)
	}
	r.seconds = append(r.seconds, second{number: number})
	return r.newest()
}

// find returns a second, or nil if it is no longer kept.
func (r *record) find(number int32) *second {
	for i := len(r.seconds) - 1; i >= 0; i-- { // it is nearly always the last one
		if r.seconds[i].number == number {
			return &r.seconds[i]
		}
	}
	return nil
}
