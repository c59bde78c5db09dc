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
	// The failures of a reliable service have receded once they are at most recededShare of its requests. A service is
	// reliable if less than reliableShare used to fail, so that its usual failures can't keep an outage going.
	recededShare  = 1.0 / 4
	reliableShare = 1.0 / 5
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
	wasReliable  bool // few of the service's earlier requests had failed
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
	sum := requests.Sum()
	hasMostlyWorked := sum.IsMostlyServed() && !e.failsTooOften(sum)
	if sum.Failures() == 0 || hasMostlyWorked {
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
	for i, m := range slices.Backward(requests) {
		latest.add(m.Tally)
		if !e.isWorking(latest) || e.failsTooOften(latest) {
			continue
		}
		earlierSuccesses := all.successes() - latest.successes()
		if earlierSuccesses == 0 {
			return true // nothing had worked, so one success is enough
		}
		if e.mustRecede() && mayStillFailHalf(latest, requests[i:].duration()) {
			continue
		}
		luck := share(earlierSuccesses+1, all.Decided()-latest.Decided()+2)
		if surprise(latest.successes(), latest.Decided(), luck) >= recovered {
			return true
		}
	}
	return false
}

// mustRecede reports whether an outage lasts until few requests fail. Otherwise it is enough that most succeed, because
// the service's usual failures or long polls would keep it going.
func (e episode) mustRecede() bool { return e.wasReliable && !e.mayHavePolls }

// failsTooOften reports whether so many of some requests have failed that the outage goes on, even if most succeed.
func (e episode) failsTooOften(t Tally) bool {
	return e.mustRecede() && share(t.Failures(), t.Decided()) > recededShare
}

// mayStillFailHalf reports whether the requests of some period may only have been lucky, in an outage that now fails
// half of them. Compared with its beginning, in which more have failed, they would look like a recovery.
func mayStillFailHalf(latest Tally, period time.Duration) bool {
	evidence := surprise(latest.successes(), latest.Decided(), 0.5)
	if period >= time.Minute {
		return evidence < conclusive // a quiet site is seldom lucky, and would wait long for more requests
	}
	return evidence < recovered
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
