package traffic

import (
	"math"
	"slices"
	"time"
)

// A rollout judges a version once, but a node does so every few seconds for ever, and doesn't know when the trouble
// began. So it tries many starts for a streak of failures, and needs far more evidence.

const (
	// beyondChance is the evidence that starts an outage. Ten failures in a row are that rare if one in five is usual.
	beyondChance = 1e7
	// maxUsualShare limits the fraction of failures that counts as usual, so that one outage can't excuse the next.
	maxUsualShare = 1.0 / 3
)

// IsMostlyFailing reports whether at least two of three requests have failed. Some successes are tolerated, because an
// uptime monitor's requests may still work.
func (t Tally) IsMostlyFailing() bool { return t.Failures() > 0 && t.Failures() >= 2*t.successes() }

// IsMostlyServed reports whether most requests have succeeded. The gap to IsMostlyFailing prevents flapping.
func (t Tally) IsMostlyServed() bool { return t.successes() > t.Failures() }

func (t Tally) successes() int { return t.Served + t.Slow }

func (t Tally) isFailingNearlyAll() bool {
	return t.Failures() >= Telling && share(t.Failures(), t.Decided()) >= nearlyAll
}

// streak is the latest requests to a version or a task.
type streak struct {
	requests Timeline // never empty
	sum      Tally
	earlier  Timeline // the requests before them, which show what is usual
}

// streaks returns the ends of a timeline in which most requests fail, shortest first. It leaves earlier unset.
func (l Timeline) streaks() (all []streak) {
	var sum Tally
	surplus := 0 // of successes, in the best period that starts at the current moment
	for i, m := range slices.Backward(l) {
		sum.add(m.Tally)
		surplus = max(0, surplus+m.successes()-m.Failures())
		if surplus >= Telling {
			break // requests have worked here, so earlier failures belong to another outage
		}
		if !m.IsMostlyFailing() || !sum.IsMostlyFailing() || sum.Failures() < minFailures {
			continue
		}
		// Streaks of nearly the same length say the same, and judging them all would take quadratic time.
		hasGrown := len(all) == 0 || 4*sum.Decided() >= 5*all[len(all)-1].sum.Decided()
		isFirstInARow := i == 0 || (sum.successes() == 0 && l[i-1].successes() > 0)
		if hasGrown || isFirstInARow {
			all = append(all, streak{requests: l[i:], sum: sum})
		}
	}
	return all
}

// isOutage reports whether neither chance nor bursts explain a streak. All requests up to settledAt are decided.
func (s streak) isOutage(settledAt time.Time) bool {
	isUnbroken := s.sum.successes() == 0
	isTelling := isUnbroken && s.sum.Failures() >= Telling
	if s.requests.duration() < burstTime {
		// This is a crawler's burst, or the only visitor of a broken site. Other requests get time to show which.
		hasWaited := settledAt.Sub(s.requests[0].At) >= burstTime
		return isTelling && hasWaited && !byFailures.areUsualBursts(s.requests, s.earlier)
	}
	hasNeverServed := isUnbroken && len(s.earlier) == 0
	if !isTelling && !hasNeverServed && !isBeyondChance(s.sum, s.earlier.Sum()) {
		return false
	}
	if s.requests.keepsFailing() {
		return true
	}
	if isUnbroken {
		return !byFailures.areUsualBursts(s.requests, s.earlier)
	}
	// On a quiet site, a few bursts outnumber all other requests. So each spell only counts once.
	spells := s.requests.countSpells()
	return spells.IsMostlyFailing() && isBeyondChance(spells, s.earlier.countSpells())
}

// isBeyondChance reports whether some requests have failed far more often than earlier ones.
func isBeyondChance(sum, earlier Tally) bool {
	// A short record proves little, so it starts from one failure in five requests.
	usual := min(share(earlier.Failures()+1, earlier.Decided()+5), maxUsualShare)
	return surprise(sum.Failures(), sum.Decided(), usual) >= beyondChance
}

// surprise returns the likelihood ratio against a probability, for an event that has happened in some of n trials. It
// is neutral unless the event was more frequent than expected.
func surprise(events, n int, probability float64) float64 {
	seen := share(events, n)
	if seen <= probability {
		return neutral
	}
	logarithm := float64(events) * math.Log(seen/probability)
	if events < n {
		logarithm += float64(n-events) * math.Log((1-seen)/(1-probability))
	}
	return math.Exp(logarithm)
}

// countSpells returns a tally in which each spell is one request.
func (l Timeline) countSpells() (count Tally) {
	for _, spell := range l.spells() {
		if spell.IsMostlyFailing() {
			count.Failed++
		} else {
			count.Served++
		}
	}
	return count
}

// duration returns the time from the first moment to the last. The timeline must not be empty.
func (l Timeline) duration() time.Duration { return l[len(l)-1].At.Sub(l[0].At) }

// middle returns a time that finds the moment again in a later report, whose times differ by its delay.
func (m Moment) middle() time.Time { return m.At.Add(time.Second / 2) }
