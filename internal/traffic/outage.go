package traffic

import (
	"slices"
	"time"

	"orch/internal/span"
)

const (
	// QuietTime is how long an outage outlasts its last failure, unless requests show that it is over.
	QuietTime = 5 * time.Minute
	// Where requests are rare, it lasts for quietGaps of the usual gaps between them instead, up to maxQuietTime.
	quietGaps = 10
	// maxQuietTime is the longest time that an outage outlasts its last failure.
	maxQuietTime = 24 * time.Hour
	// recovered is the evidence that ends an outage in which some requests have always succeeded.
	recovered = 1e5
)

// Outage says that the clients of a version, or of one of its tasks, are failing.
type Outage struct {
	Version       string
	Task          string // id; empty: the version as a whole
	Tally                // the requests since it began, as far as the record reaches back
	LastFailureAt time.Time
}

// episode is what a Monitor remembers of an outage.
type episode struct {
	since        time.Time
	countsStalls bool // errors alone haven't made it one
	mayHavePolls bool // some of those stalls may be long polls
}

// counted returns the requests that show whether clients fail, with one moment for each second. Refused attempts don't.
func (e episode) counted(requests Timeline) Timeline {
	counted := make(Timeline, 0, len(requests))
	for _, m := range requests {
		m.Refused = 0
		if !e.countsStalls {
			m.Abandoned = 0
			m.Hanging = 0
		}
		if last := len(counted) - 1; last >= 0 && counted[last].At.Equal(m.At) {
			counted[last].add(m.Tally)
		} else if m.Decided() > 0 {
			counted = append(counted, m)
		}
	}
	return counted
}

// isOver reports whether an outage has ended, given its counted requests.
func (e episode) isOver(requests Timeline, now time.Time) bool {
	if requests.Sum().Failures() == 0 || requests.Sum().IsMostlyServed() {
		return true // as when the requests that hung have been answered after all
	}
	quietSince := span.Later(requests.lastFailureAt(now), requests[len(requests)-1].At)
	return e.hasRecovered(requests) || now.Sub(quietSince) > requests.quietTime()
}

// hasRecovered reports whether the latest requests work, and by more than the luck that some had during the outage.
func (e episode) hasRecovered(requests Timeline) bool {
	lastSpell := requests.Since(requests[len(requests)-1].middle().Add(time.Second - burstTime))
	if !e.isWorking(lastSpell.Sum()) {
		return false // a second or two of successes may be a pause in the outage
	}
	all := requests.Sum()
	var latest Tally
	for _, m := range slices.Backward(requests) {
		latest.add(m.Tally)
		if !e.isWorking(latest) {
			continue
		}
		earlierSuccesses := all.successes() - latest.successes()
		if earlierSuccesses == 0 {
			return true // nothing had worked, so one success is enough
		}
		luck := share(earlierSuccesses+1, all.Decided()-latest.Decided()+2)
		if surprise(latest.successes(), latest.Decided(), luck) >= recovered {
			return true
		}
	}
	return false
}

func (e episode) isWorking(t Tally) bool {
	if e.mayHavePolls {
		// Long polls go on after a hang, and may well be the majority.
		return t.successes() > t.Errors() && share(t.successes(), t.Decided()) > 2*(1-nearlyAll)
	}
	return t.IsMostlyServed()
}

// lastFailureAt returns when a request last failed. One that hangs is failing now.
func (l Timeline) lastFailureAt(now time.Time) (last time.Time) {
	for _, m := range l {
		if m.Hanging > 0 {
			return now
		}
		if m.Failures() > 0 {
			last = m.At
		}
	}
	return last
}

// quietTime returns how long an outage with these requests lasts without another request.
func (l Timeline) quietTime() time.Duration {
	latest := l.last(5 * Telling) // fewer gaps vary too much
	gaps := make([]time.Duration, len(latest))
	for i := 1; i < len(latest); i++ {
		gaps[i] = latest[i].At.Sub(latest[i-1].At)
	}
	slices.Sort(gaps)
	return QuietTimeFor(gaps[len(gaps)*3/4]) // the upper quartile, as most random gaps are short
}

// QuietTimeFor returns how long an outage outlasts its last failure, given the usual gap between requests.
func QuietTimeFor(gap time.Duration) time.Duration {
	return min(max(QuietTime, quietGaps*gap), maxQuietTime)
}
