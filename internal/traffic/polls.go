package traffic

import (
	"time"

	"orch/internal/span"
)

// When the other visitors of a site have left, its long polls are all of its requests. So their share can't tell them
// from a service that hangs. Their rate can. If a site has had 10 polls and 10 ordinary requests a minute, it has 10
// stalls a minute at night, and 20 when it hangs. The limit is halfway between the two.

const (
	// pollTime is how long a long poll typically lasts.
	pollTime = 30 * time.Second
	// maxSilence is how long a service that used to answer its long polls may answer nothing.
	maxSilence = 2 * time.Minute
	// maxPollGap limits how much a period without long polls lowers their rate.
	maxPollGap = 10 * time.Minute
	// These limit by what factor the rate of long polls may rise.
	minPollTolerance = 1.25
	maxPollTolerance = 3
)

// pollRate is how many stalls a second are put down to long polls.
type pollRate float64

// pollRateOf returns the rate to tolerate after some usual requests.
func pollRateOf(requests Timeline) pollRate {
	polls := 0
	var period time.Duration
	var previous time.Time
	for _, m := range requests.withoutShortHangs() {
		if m.polls() == 0 {
			continue
		}
		if polls > 0 {
			period += min(m.At.Sub(previous), maxPollGap)
		}
		polls += m.polls()
		previous = m.At
	}
	if period < burstTime {
		return 0 // a single impatient visitor must not excuse a later hang
	}
	halfway := 1 + share(requests.Sum().Served, polls)/2
	tolerance := min(max(halfway, minPollTolerance), maxPollTolerance)
	return pollRate(tolerance * float64(polls) / (period + pollTime).Seconds())
}

// withoutShortHangs leaves out the stalls that have interrupted a working service, with hardly a success among them.
// Long polls run beside other requests instead. A hang may have too few requests to be an outage, and its rate would
// then excuse every later one.
func (l Timeline) withoutShortHangs() (kept Timeline) {
	const (
		working          = 5 // that many successes in a row show a service without long polls
		maxLuckyRequests = 2
	)
	for len(l) > 0 {
		calm := l.untilFirstPoll()
		trouble := l[len(calm):].untilServedInARow(working)
		sum := trouble.Sum()
		hasInterrupted := calm.Sum().Served >= working && sum.Stalls() > 1
		isUnbroken := sum.Slow == 0 && sum.Served <= maxLuckyRequests && sum.IsMostlyFailing()
		kept = append(kept, calm...)
		if !hasInterrupted || !isUnbroken {
			kept = append(kept, trouble...)
		}
		l = l[len(calm)+len(trouble):]
	}
	return kept
}

func (l Timeline) untilFirstPoll() Timeline {
	for i, m := range l {
		if m.polls() > 0 {
			return l[:i]
		}
	}
	return l
}

// untilServedInARow returns the moments up to the last long poll before n requests are served without one.
func (l Timeline) untilServedInARow(n int) Timeline {
	end := 0
	served := 0
	for i, m := range l {
		served += m.Served
		if m.polls() > 0 {
			end = i + 1
			served = 0
		} else if served >= n {
			break
		}
	}
	return l[:end]
}

// polls returns how many requests may be long polls.
func (t Tally) polls() int { return t.Stalls() + t.Slow }

// explains reports whether too few failures remain of a streak without the usual long polls.
func (r pollRate) explains(s streak) bool {
	tolerated := int(float64(r) * (s.requests.duration() + pollTime).Seconds())
	return s.sum.Failures()-min(tolerated, s.sum.Stalls()) < Telling
}

// usualPolls remembers a service's long polls, because a night of them pushes all served requests out of the record.
type usualPolls struct {
	rate       pollRate
	unanswered float64   // the fraction of the polls that got no response
	until      time.Time // the end of the requests that these come from
	learnedAt  time.Time
	lastHangAt time.Time // stalls up to this time were an outage, so they aren't taken for long polls
}

// learn updates the rate, from the stalls that a version has had before one of its own successes, or before the newest
// version began.
func (p *usualPolls) learn(versions map[string]Timeline, now time.Time) {
	var newestSince time.Time
	for _, requests := range versions {
		if len(requests) > 0 {
			newestSince = span.Later(newestSince, requests[0].At)
		}
	}
	var usual Timeline
	for _, requests := range versions {
		// The latest stalls may start a hang that spares a few requests. It must be found before it seems usual.
		requests = requests.Since(p.lastHangAt).Before(now.Add(-pollTime))
		end := max(len(requests.untilLastSuccess()), requests.indexOf(newestSince))
		usual = merge(usual, requests[:end])
	}
	rate := pollRateOf(usual)
	if rate == 0 || !usual[len(usual)-1].At.After(p.until) {
		return
	}
	sum := usual.Sum()
	p.rate = rate
	p.unanswered = share(sum.Stalls(), sum.polls())
	p.until = usual[len(usual)-1].middle()
	p.learnedAt = now
}

// ofVersion returns the rate to tolerate for a whole version.
func (p *usualPolls) ofVersion(now time.Time) pollRate {
	// Each response teaches something. Without any, the polls that used to be answered are overdue.
	if now.Sub(p.learnedAt) > maxSilence {
		return p.rate * pollRate(p.unanswered)
	}
	return p.rate
}

// ofOneTask returns the rate to tolerate for any one of a version's tasks. A task that hangs while the others serve
// raises the service's rate, so only the stalls before a task's own successes count.
func (p *usualPolls) ofOneTask(tasks Version) (rate pollRate) {
	for _, requests := range tasks {
		rate = max(rate, pollRateOf(requests.Since(p.lastHangAt).untilLastSuccess()))
	}
	return rate
}

// untilLastSuccess returns the moments up to the last one in which a request has succeeded.
func (l Timeline) untilLastSuccess() Timeline {
	for len(l) > 0 && l[len(l)-1].successes() == 0 {
		l = l[:len(l)-1]
	}
	return l
}
