package traffic

import "time"

// When the other visitors of a site have left, its long polls are all of its requests. So their share can't tell them
// from a service that hangs. Their rate can: it only rises if ordinary requests stall, too.

const (
	// pollTime is how long a long poll typically lasts.
	pollTime = 30 * time.Second
	// maxPollGap limits how much a period without long polls lowers their rate.
	maxPollGap = 10 * time.Minute
	// pollTolerance is by what factor the rate of long polls may rise.
	pollTolerance = 3
)

// pollRate is how many long polls begin in a second while there are clients that poll.
type pollRate float64

// pollRateOf returns the rate of the requests that hang, were slow or were abandoned.
func pollRateOf(requests Timeline) pollRate {
	polls := 0
	var period time.Duration
	var previous time.Time
	for _, m := range requests {
		late := m.Stalls() + m.Slow
		if late == 0 {
			continue
		}
		if polls > 0 {
			period += min(m.At.Sub(previous), maxPollGap)
		}
		polls += late
		previous = m.At
	}
	if period < burstTime {
		return 0 // a single impatient visitor must not excuse a later hang
	}
	return pollRate(float64(polls) / (period + pollTime).Seconds())
}

// explains reports whether too few failures remain of a streak without the usual long polls.
func (r pollRate) explains(s streak) bool {
	tolerated := int(pollTolerance * float64(r) * (s.requests.duration() + pollTime).Seconds())
	return s.sum.Failures()-min(tolerated, s.sum.Stalls()) < Telling
}

// untilLastSuccess returns the moments up to the last one in which a request has succeeded.
func (l Timeline) untilLastSuccess() Timeline {
	for len(l) > 0 && l[len(l)-1].successes() == 0 {
		l = l[:len(l)-1]
	}
	return l
}
