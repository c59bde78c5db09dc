// Package history merges what nodes have recorded about themselves and about services into one report, and compares
// memory limits with it. It is pure. Its caller asks the nodes, and adds each answer to a Merger as it arrives, so the
// memory that a report needs doesn't depend on how many nodes run a service.
package history

import (
	"errors"
	"fmt"
	"time"

	"orch/engine/api"
)

// maxReportPoints is the most points that a report has, unless it has more services and nodes than that. A report
// about many of them gets longer steps.
const maxReportPoints = 50_000

// Range is the time that a report covers. Its last step contains Now.
type Range struct {
	From  time.Time
	Step  time.Duration
	Steps int
	Now   time.Time
}

// CheckRange returns an error unless the nodes can report on the time until now, in so many steps.
func CheckRange(last time.Duration, maxSteps uint32) error {
	switch {
	case last <= 0:
		return errors.New("the history must start in the past")
	case last > api.HistoryKept:
		return fmt.Errorf("nodes only keep their history for %d days", api.HistoryKept/(24*time.Hour))
	case maxSteps > api.MaxHistorySteps:
		return fmt.Errorf("the history can have at most %d steps", api.MaxHistorySteps)
	}
	return nil
}

// rangeOf divides the last part of the time into steps, for a report about a number of services and nodes.
func rangeOf(now time.Time, last time.Duration, maxSteps, subjects int) Range {
	maxSteps = max(1, min(maxSteps, maxReportPoints/max(subjects, 1)))
	intervals := divideUp(int(last), int(api.HistoryInterval))
	// The newest interval has only just begun, so a range of five minutes would show next to nothing without another.
	if intervals < maxSteps {
		intervals++
	}
	perStep := divideUp(intervals, maxSteps)
	r := Range{Step: time.Duration(perStep) * api.HistoryInterval, Steps: divideUp(intervals, perStep), Now: now}
	end := now.Truncate(api.HistoryInterval).Add(api.HistoryInterval)
	r.From = end.Add(-time.Duration(r.Steps) * r.Step)
	return r
}

func divideUp(a, b int) int { return (a + b - 1) / b }

// start returns when a step begins.
func (r Range) start(step int) time.Time { return r.From.Add(time.Duration(step) * r.Step) }
